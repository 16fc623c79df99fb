package guarantee

import _ "purgelab/linearizability/seeds" // accepts -seeds
