package broker

// Allowance names a guarantee that a user can waive. docs/reference/allowances.md describes each one.
type Allowance string

// The allowances, each of which waives one guarantee of a broker's contract. An allowance has the
// name of the field of Rules that it sets, except that DeliveryLimit sets LimitsDelivery.
const (
	ShortPolls       Allowance = "short-polls"
	StaleReads       Allowance = "stale-reads"
	Retention        Allowance = "retention"
	Holes            Allowance = "holes"
	AcceptedPurges   Allowance = "accepted-purges"
	UndoneCuts       Allowance = "undone-cuts"
	LowWatermarks    Allowance = "low-watermarks"
	AwaitsOffsets    Allowance = "empty-beyond-end"
	Redelivery       Allowance = "redelivery"
	LaggingConsumers Allowance = "lagging-consumers"
	Prefetch         Allowance = "prefetch"
	AnyReturnOrder   Allowance = "any-return-order"
	DeliveryLimit    Allowance = "delivery-limit"
	Backlog          Allowance = "backlog"
)

// With returns a copy of r with the given allowances switched on or off. An allowance waives one
// guarantee, for example by permitting stale reads.
func (r Rules) With(on bool, allowances ...Allowance) Rules {
	for _, a := range allowances {
		*r.rule(a) = on
	}
	return r
}

func (r *Rules) rule(a Allowance) *bool {
	switch a {
	case ShortPolls:
		return &r.ShortPolls
	case StaleReads:
		return &r.StaleReads
	case Retention:
		return &r.Retention
	case Holes:
		return &r.Holes
	case AcceptedPurges:
		return &r.AcceptedPurges
	case UndoneCuts:
		return &r.UndoneCuts
	case LowWatermarks:
		return &r.LowWatermarks
	case AwaitsOffsets:
		return &r.AwaitsOffsets
	case Redelivery:
		return &r.Redelivery
	case LaggingConsumers:
		return &r.LaggingConsumers
	case Prefetch:
		return &r.Prefetch
	case AnyReturnOrder:
		return &r.AnyReturnOrder
	case DeliveryLimit:
		return &r.LimitsDelivery
	case Backlog:
		return &r.Backlog
	}
	panic("broker: unknown allowance " + a)
}
