package exhaustive

import "time"

// A batch reports its scripts when all have ended. The first batch is therefore small. The next ones are large enough for a
// search that has time for no others, and later ones as large as the broker has shown that it can play in a short time.
const (
	firstTopics = 24
	// A batch should take batchTime, or cheapBatchTime if its broker starts and recovers quickly.
	batchTime, cheapBatchTime = 20 * time.Second, 8 * time.Second
	// maxGrowth bounds what one batch says about larger ones, whose scripts may cost more.
	maxGrowth = 8
)

// BeginSmall makes the batches small, until Played shows that the broker takes larger ones. The order of the scripts
// then depends on those calls too.
func (p *Plan) BeginSmall() { p.size = min(max(firstTopics, p.Topics/requiredShare), p.Topics) }

// nextSize returns the part of Options.Topics that the next batch may have.
func (p *Plan) nextSize() int {
	if p.issued == 0 && p.size < p.Topics {
		return firstTopics
	}
	return p.size
}

// Played takes the time that a batch has spent on its broker.
func (p *Plan) Played(batch []*Case, took time.Duration) {
	weight := 0
	for _, c := range batch {
		if c.queue != nil {
			weight += c.queue.lane.topic.Weight(c)
		}
	}
	if took = max(took, time.Millisecond); p.quickest == 0 || took < p.quickest {
		p.quickest = took
	}
	goal := batchTime
	if p.CheapBatches {
		goal = cheapBatchTime
	}
	goal = max(goal, 2*p.quickest) // a start may take most of any batch
	fits := min(int(time.Duration(weight)*goal/took), maxGrowth*weight)
	if p.SlowStart {
		fits = p.Topics // each further restart costs more than a large batch
	}
	p.size = min(max(p.size, fits), p.Topics)
}
