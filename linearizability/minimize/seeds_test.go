package minimize

import _ "purgelab/linearizability/seeds" // accepts -seeds
