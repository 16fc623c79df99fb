package foreign

import (
	"fmt"
	"testing"

	"purgelab/model/operation"

	"github.com/stretchr/testify/require"
)

// ednOperation returns the invocation and the completion of an operation of process 3, as EDN.
func ednOperation(f, outcome, value string) string {
	return fmt.Sprintf("{:process 3 :type :invoke :f :%[1]s :value %[3]s}\n{:process 3 :type :%[2]s :f :%[1]s :value %[3]s}\n", f, outcome, value)
}

func TestJepsenConsumer(t *testing.T) {
	assign, rewind := ednOperation("assign", "ok", "[5]"), ednOperation("assign", "ok", "[5] :seek-to-beginning? true")
	poll := func(outcome string, offset int) string {
		return ednOperation("poll", outcome, fmt.Sprintf("[[:poll {5 [[%d :m]]}]]", offset))
	}
	for name, x := range map[string]struct {
		between string
		want    cursor
	}{
		"nothing":                {"", cursor{after: operation.At(0)}},
		"assigned again":         {assign, cursor{after: operation.At(0)}},
		"failed assign":          {ednOperation("assign", "fail", "[6]"), cursor{after: operation.At(0)}},
		"failed poll":            {poll("fail", 1), cursor{after: operation.At(0)}},
		"unknown poll":           {poll("info", 1), cursor{after: operation.At(0)}},
		"assigned away and back": {ednOperation("assign", "ok", "[6]") + assign, cursor{}},
		"subscribed":             {ednOperation("subscribe", "ok", "[5]") + poll("ok", 1), cursor{}},
		"crashed":                {ednOperation("crash", "info", "nil"), cursor{}},
		"rewound":                {rewind + ednOperation("poll", "ok", "[[:poll {5 []}]]"), cursor{atStart: true}},
		"rewound and polled":     {rewind + poll("ok", 1), cursor{after: operation.At(1)}},
	} {
		ops := record(t, assign+poll("ok", 0)+x.between+poll("ok", 2)).Ops
		last := ops[len(ops)-1]
		require.Equal(t, x.want, cursor{last.Before, last.FromStart}, name)
	}
}

func TestJepsenTransaction(t *testing.T) {
	const polls = "[[:poll {:a [[0 1]] 0 [[0 1]]}] [:poll {:a [[4 2]]}]]"
	r := record(t, "{:process :nemesis :type :info :f :crash}\n"+ednOperation("txn", "ok", polls))
	require.Equal(t, operation.At(0), r.Ops[2].Before)
	require.Equal(t, "a", r.Source.PartitionName(r.Ops[0].Partition))
	require.Equal(t, "0", r.Source.PartitionName(r.Ops[1].Partition))
	require.Equal(t, Note{"nemesis rows", "1 skipped"}, r.Notes[0])
	require.Contains(t, r.Notes[1].Why, "transactions are not checked")

	require.Nil(t, record(t, ednOperation("txn", "ok", polls+" :rebalance-log [{:keys [:a]}]")).Ops[2].Before)
	require.Len(t, record(t, ednOperation("txn", "fail", polls)).Ops, 3)
	require.Len(t, record(t, ednOperation("txn", "fail", "[[:send 0 1] [:poll {0 [[0 1]]}]]")).Ops, 1)
}

func TestJepsenOrder(t *testing.T) {
	for _, field := range []string{"index", "time"} {
		ops := record(t, fmt.Sprintf(`{:process 0 :type :invoke :f :send :value [[:send 0 1]] :%[1]s 5}
{:process 1 :type :invoke :f :send :value [[:send 0 2]] :%[1]s 4}`, field)).Ops
		require.Equal(t, 2, ops[0].Line, field)
	}
}
