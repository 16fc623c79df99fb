package workload

import _ "purgelab/internal/seeds" // accepts -seeds
