package consensus

const (
	joinTicks  = 20 // minimum interval between a member's requests to join
	joinSpread = 7
)

// JoinPause returns how many ticks a joining member waits before it repeats its request. The leader
// periodically resets its record of which followers are active, and cannot promote a member just
// after a reset. The pause varies with the attempt, so that requests do not always arrive at that
// moment.
func JoinPause(asked int) int { return joinTicks + asked%joinSpread }
