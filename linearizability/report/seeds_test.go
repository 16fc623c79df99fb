package report

import _ "purgelab/internal/seeds" // accepts -seeds
