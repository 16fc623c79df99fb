package crashpoints

import _ "purgelab/internal/seeds" // accepts -seeds
