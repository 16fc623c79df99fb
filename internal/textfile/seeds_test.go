package textfile

import _ "purgelab/internal/seeds" // accepts -seeds
