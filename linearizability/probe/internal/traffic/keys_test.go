package traffic

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// ledgerOf takes writes of the key a. A name that begins with t is a tombstone, and one with an x is part of a
// transaction. A node is down after the word "outage".
func ledgerOf(steps string) *ledger {
	l, outage := &ledger{}, false
	for i, word := range strings.Fields(steps) {
		o := operation.Op{F: operation.Append, Answer: operation.Answer{Position: operation.At(int64(i))}}
		o.Ask = operation.Ask{Subject: "a", Payloads: []op.Payload{op.Payload(word)}, Tombstone: word[0] == 't'}
		switch {
		case word == "outage":
			outage = true
			continue
		case word == "commit" || word == "abort":
			o.F, o.Ask = operation.EndTransaction, operation.Ask{Transaction: "p", Committed: new(word == "commit")}
		case strings.Contains(word, "x"):
			o.Ask.Transaction = "p"
		}
		l.add(&o, nil, outage)
	}
	return l
}

func keyedLog(names string) adapter.KeyedLog {
	log := adapter.KeyedLog{Stable: 20, End: 20}
	for name := range strings.FieldsSeq(names) {
		log.Records = append(log.Records, adapter.KeyedRecord{Key: "a", Name: op.Payload(name), Tombstone: name[0] == 't'})
	}
	return log
}

func TestReplicasMayCleanAtDifferentTimes(t *testing.T) {
	require.True(t, keyedLogs{keyedLog("v1 v2 t3"), keyedLog("t3"), keyedLog("")}.agree())
	require.True(t, keyedLogs{keyedLog("v1 t2 v3"), keyedLog("v3")}.agree())
}

func TestDifferenceOfKeysIsNamedByTheWrites(t *testing.T) {
	behind, stuck := keyedLog(""), keyedLog("")
	behind.Stable, behind.End, stuck.Stable = 3, 3, 0
	for _, c := range []struct {
		steps        string
		right, wrong adapter.KeyedLog
		class        broker.Class
	}{
		{"v1 outage t2", keyedLog(""), keyedLog("v1"), broker.DeletedKey},
		{"v1 t2", keyedLog("t2"), keyedLog("v1"), broker.DeletedKey},
		{"v1 outage tx2 commit", keyedLog(""), keyedLog("v1"), broker.DeletedKey},
		{"v1 tx2 outage commit vx3 abort", keyedLog(""), keyedLog("v1"), broker.HiddenCommit},
		{"vx1 commit", keyedLog("vx1"), keyedLog(""), broker.HiddenCommit},
		{"vx1 outage abort", keyedLog(""), keyedLog("vx1"), broker.UncommittedRead},
		{"v1 tx2 outage abort", keyedLog("v1"), keyedLog("v1 tx2"), broker.UncommittedRead},
		{"vx1 outage abort", keyedLog(""), stuck, broker.ReaderStuck},
		{"v1", keyedLog("v1"), behind, broker.ReplicaStuck},
		{"v1 outage v2", keyedLog("v2"), keyedLog("v1"), broker.ReplicasDiverged},
		{"", keyedLog("v2"), keyedLog("v1"), broker.ReplicasDiverged},
	} {
		for _, logs := range []keyedLogs{{c.right, c.right, c.wrong}, {c.wrong, c.right, c.right}} {
			require.False(t, logs.agree(), c.steps)
			require.Equal(t, c.class, logs.difference(ledgerOf(c.steps), nil).Class, c.steps)
		}
	}
}
