package faults

import _ "purgelab/internal/seeds" // accepts -seeds
