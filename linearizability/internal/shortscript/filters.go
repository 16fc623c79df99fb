package shortscript

import (
	"fmt"
	"math/rand/v2"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Filterings returns count scripts that purge by a filter, chosen at random with a seed. Each appends messages on some
// of the given subjects, and may then let a consumer read them, purge a second time, or append again. The filters
// and the other arguments take turns, so that any beginning of the list has all their combinations.
//
// Scripts would grow too fast with so many subjects.
func (s *Space) Filterings(subjects, filters []string, count int, seed uint64) (scripts []*Script) {
	const fewest, most = 2, 5 // messages before the purge
	random := rand.New(rand.NewPCG(seed, uint64(count)))
	for i := range count {
		var steps []Step
		appended := 0
		name := func(n int) op.Payload { return op.Payload(fmt.Sprint("m", n)) }
		appendOne := func() {
			appended++
			steps = append(steps, Step{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{name(appended)}, Subject: subjects[random.IntN(len(subjects))]}})
		}
		purge := func(n int) {
			step := Step{F: operation.Purge, Ask: operation.Ask{Subject: filters[n%len(filters)]}}
			switch cutoff := 2 + random.IntN(appended-1); n / len(filters) % 4 {
			case 1:
				step.Ask.Keep = new(uint32(1))
			case 3:
				step.Ask.At, step.Near = operation.At(int64(cutoff)), name(cutoff)
			}
			steps = append(steps, step)
		}
		for range fewest + random.IntN(most-fewest+1) {
			appendOne()
		}
		if limit := []uint32{0, 1, wholePull}[random.IntN(3)]; limit > 0 && s.theme == Consumers {
			steps = append(steps, Step{F: operation.Poll, Ask: operation.Ask{Strategy: op.Next, Key: Consumer, Max: &limit}})
		}
		purge(i)
		if random.IntN(3) == 0 {
			appendOne()
		}
		if random.IntN(4) == 0 {
			purge(random.IntN(count))
		}
		scripts = append(scripts, s.continued(emptyScript(fmt.Sprint("filtering ", i)), steps...)...)
	}
	return scripts
}
