package invariant

import _ "purgelab/internal/seeds" // accepts -seeds
