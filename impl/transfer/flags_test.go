package transfer

import "flag"

// Sampling rates of the crash-point test: it tries one in N pairs of crashes, and one in N other
// pairs of faults. 1 tries all.
var (
	crashes = flag.Int("crashes", 211, "one in so many pairs of crashes of the crash-point matrix")
	every   = flag.Int("every", 211, "one in so many other pairs of faults of the crash-point matrix")
)
