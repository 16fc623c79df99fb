package consensus

const (
	joinTicks  = 20 // between two requests of a member to be taken in, at least
	joinSpread = 7
)

// JoinPause returns how many ticks a joining member waits before it repeats its request. The
// pause varies with the attempt, so that requests do not always arrive just after the leader has
// reset its record of active followers, when it admits nobody.
func JoinPause(asked int) int { return joinTicks + asked%joinSpread }
