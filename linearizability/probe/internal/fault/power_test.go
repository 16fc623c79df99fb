package fault

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
	"purgelab/model/operation"
)

func TestSuccessEndsTheExcuseOfANode(t *testing.T) {
	failed := Event{
		Fault: ErrorCall.Name, From: 10, To: 50, Effect: true, Target: Target{Failure: powerfs.EIO},
		Calls: []Call{{Call: powerfs.Call{Hit: true}, At: 30}},
	}
	torn := Event{Fault: Power.Name, From: 10, To: 50, Loss: &powerfs.Loss{Torn: true}}
	purge := func(call, reply int64) []operation.Op {
		return []operation.Op{{F: operation.Purge, Call: call, Return: reply, Outcome: operation.Answered}}
	}
	for name, c := range map[string]struct {
		event   Event
		history []operation.Op
		nodes   int
		excused bool
	}{
		"the request failed":        {failed, []operation.Op{{F: operation.Purge, Call: 20, Return: 40, Outcome: operation.NoEffect}}, 1, true},
		"the reply came first":      {failed, purge(20, 25), 1, true},
		"success after the failure": {failed, purge(20, 40), 1, false},
		"success in a cluster":      {failed, purge(20, 40), 3, true},
		"a torn write":              {torn, purge(1, 5), 1, true},
		"a write after the restart": {torn, purge(60, 70), 1, false},
		"a plain power loss":        {Event{Fault: Power.Name, Loss: &powerfs.Loss{}}, nil, 1, false},
	} {
		require.Equal(t, c.excused, Excused([]Event{c.event}, c.history, c.nodes), name)
	}
}
