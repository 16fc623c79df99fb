package textfile

import _ "purgelab/linearizability/seeds" // accepts -seeds
