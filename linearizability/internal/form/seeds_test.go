package form

import _ "purgelab/internal/seeds" // accepts -seeds
