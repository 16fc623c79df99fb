package foreign

import (
	"slices"

	"purgelab/model/operation"
)

// outage lasts from a fault to the next settled or fault-free event. In a history without such events, it ends at once.
type outage struct {
	began, healed stamp
	lasts         bool // until the history ends
}

// outagesOf returns those of some sorted events.
func outagesOf(events []nemesisEvent) (all []outage) {
	heals := func(e nemesisEvent) bool { return e.f == settledEvent || e.f == faultFreeEvent }
	recordsHealing := slices.ContainsFunc(events, heals)
	for _, e := range events {
		switch n := len(all) - 1; {
		case n >= 0 && all[n].lasts && heals(e):
			all[n].healed, all[n].lasts = e.time, false
		case isFault(e.f) && (n < 0 || !all[n].lasts):
			all = append(all, outage{e.time, e.time, recordsHealing})
		}
	}
	return all
}

// Disturbed returns, in order, the periods that last from a fault until some delay after it is healed. They may overlap.
// The arguments are those of After.
func (s *Source) Disturbed(by, unit string) (periods []Period, err error) {
	delay, err := s.parseDelay(by, unit)
	if err != nil {
		return nil, err
	}
	for _, o := range s.outages {
		p := Period{s.instantBefore(o.began), operation.Never}
		if !o.lasts {
			p.To = s.instantAt(o.healed.plus(delay))
		}
		periods = append(periods, p)
	}
	return periods, nil
}
