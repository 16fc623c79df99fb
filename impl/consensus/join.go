package consensus

const (
	joinTicks  = 20 // minimum interval between a member's requests to join
	joinSpread = 7
)

// JoinPause returns how many ticks a joining member waits before it repeats its request; asked
// counts its attempts. The pause varies to avoid lockstep with the leader's periodic quorum check.
// Just after that check, the leader sees every follower as inactive and cannot promote one.
func JoinPause(asked int) int { return joinTicks + asked%joinSpread }
