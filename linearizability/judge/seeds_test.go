package judge

import _ "purgelab/linearizability/seeds" // accepts -seeds
