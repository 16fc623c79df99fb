package probe

import "purgelab/linearizability/internal/longtest"

var long = longtest.Mark
