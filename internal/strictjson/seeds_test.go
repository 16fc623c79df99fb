package strictjson

import _ "purgelab/linearizability/seeds" // accepts -seeds
