package contract

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/seeds"
	"purgelab/internal/suite"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// recordFaults change record k of a poll, which is neither its first nor its last. They report whether they apply.
var recordFaults = map[string]func(ops []operation.Op, poll *operation.Op, k int) bool{
	"skipped": func(_ []operation.Op, poll *operation.Op, k int) bool {
		poll.Answer.Records = slices.Delete(poll.Answer.Records, k, k+1)
		return true
	},
	"invented": func(_ []operation.Op, poll *operation.Op, k int) bool {
		poll.Answer.Records[k].Payload = "invented"
		return true
	},
	"repeated": func(_ []operation.Op, poll *operation.Op, k int) bool {
		poll.Answer.Records[k].Payload = poll.Answer.Records[k-1].Payload
		return true
	},
	"old": func(ops []operation.Op, poll *operation.Op, k int) bool {
		record := &poll.Answer.Records[k]
		old := slices.IndexFunc(ops, func(o operation.Op) bool {
			return o.F == operation.Append && o.Partition == poll.Partition && o.Answer.Position != nil && o.Answer.Position.Offset == record.At.Offset
		})
		if old < 0 || ops[old].Ask.Payloads[0] == record.Payload {
			return false
		}
		record.Payload = ops[old].Ask.Payloads[0]
		return true
	},
	"reused": func(ops []operation.Op, poll *operation.Op, k int) bool {
		n := slices.IndexFunc(ops, func(o operation.Op) bool { return slices.Contains(o.Ask.Payloads, poll.Answer.Records[k].Payload) })
		ops[n].Answer.Position = poll.Answer.Records[k-1].At
		return true
	},
}

// A fault at a random place of a recording with deleted topics fails it.
func TestFaultsPlantedAroundDeletions(t *testing.T) {
	suite.Integration(t)
	t.Parallel()
	c := find(t, "kafka", "short-polls")
	files := []string{"k1-default-async", "k1-default-slow", "k3-topics-default-consumer", "k1-recreated-thrice"}
	for name, plant := range recordFaults {
		for seed := range max(seeds.Count()/8, 1) {
			r, file := rand.New(rand.NewPCG(seed, uint64(len(name)))), files[(int(seed)+len(name))%len(files)]
			h, err := Load(foreign.Auto, "testdata/cases/kafka/"+file+".csv.zst")
			require.NoError(t, err)
			places := r.Perm(len(h.Foreign))
			n := slices.IndexFunc(places, func(i int) bool {
				count := len(h.Foreign[i].Answer.Records)
				return count > 2 && plant(h.Foreign, &h.Foreign[i], 1+r.IntN(count-2))
			})
			require.GreaterOrEqual(t, n, 0, "%s has no place for a record that is %s", file, name)
			total := reportOf(t, c, h).Total
			assert.Equal(t, verdict.Fail, total.Verdict, "%s record at %s:%d: %s", name, file, h.Foreign[places[n]].Line, total)
		}
	}
}
