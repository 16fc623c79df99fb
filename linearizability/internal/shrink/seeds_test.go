package shrink

import _ "purgelab/internal/seeds" // accepts -seeds
