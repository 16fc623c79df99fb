package scenario

import _ "purgelab/internal/seeds" // accepts -seeds
