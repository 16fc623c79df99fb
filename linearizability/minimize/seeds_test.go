package minimize

import _ "purgelab/internal/seeds" // accepts -seeds
