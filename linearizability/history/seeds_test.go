package history

import _ "purgelab/internal/seeds" // accepts -seeds
