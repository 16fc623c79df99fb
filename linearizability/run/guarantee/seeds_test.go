package guarantee

import _ "purgelab/internal/seeds" // accepts -seeds
