package op

// These constants lay out a client session's ID, which fits a signed 64-bit integer:
//
//	bits 41-62  the incarnation in which the session was registered, minus 1
//	bit  40     0 for a partition's session; purgelabd sets it for a session of the metadata plane
//	bits 0-39   the number of the log entry that registered the session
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
