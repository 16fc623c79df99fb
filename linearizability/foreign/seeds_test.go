package foreign

import _ "purgelab/internal/seeds" // accepts -seeds
