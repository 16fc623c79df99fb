package strictjson

import _ "purgelab/internal/seeds" // accepts -seeds
