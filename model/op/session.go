package op

// A session number has three parts, and fits a signed 64-bit integer:
//
//	bits 41-62  the incarnation, minus 1
//	bit  40     never set by a partition; a server marks its other sessions with it
//	bits 0-39   the op
const (
	sessionOpBits           = 40
	sessionIncarnationShift = 41
	sessionIncarnationBits  = 22
)

// NewSession returns the ID of the session that log entry n of incarnation i registers; an i of 0
// means the first incarnation. Entry numbers repeat in another incarnation, but session IDs do not.
func NewSession(i Incarnation, n Number) Session {
	return Session((max(i, 1)-1)%(1<<sessionIncarnationBits))<<sessionIncarnationShift | Session(n)
}

// Op returns the number of the log entry that registered s, which must come from NewSession.
func (s Session) Op() Number { return Number(s % (1 << sessionOpBits)) }
