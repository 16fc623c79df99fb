package verdict

import _ "purgelab/internal/seeds" // accepts -seeds
