package foreign

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
	"purgelab/model/operation"
)

const withNemesis = `{"process":0,"type":"invoke","f":"purge","time":1}
{"process":"nemesis","type":"info","f":"kill","time":2}
{"process":1,"type":"invoke","f":"append","value":{"payloads":["a"]},"time":4}
{"process":"nemesis","type":"info","f":"fence","value":{"before":3},"time":5}
{"process":"nemesis","type":"info","f":"settled","time":6}
{"process":2,"type":"invoke","f":"list-offsets","time":7}
{"process":2,"type":"ok","f":"list-offsets","value":{"position":0},"time":8}
{"process":2,"type":"invoke","f":"list-offsets","time":9}
{"process":"nemesis","type":"info","f":"pause","time":10}
{"process":2,"type":"ok","f":"list-offsets","value":{"position":0},"time":11}
{"process":"nemesis","type":"info","f":"contract","value":{"semantics":"kafka","allow":["short-polls"]},"time":0}
`

func conditionsOf(ops []operation.Op) (fenced, settled []bool) {
	for i := range ops {
		fenced, settled = append(fenced, ops[i].Under().Fence != operation.Never), append(settled, ops[i].Settled())
	}
	return fenced, settled
}

func TestNemesisEvents(t *testing.T) {
	r := record(t, withNemesis)
	require.Equal(t, &history.Declaration{Semantics: "kafka", Allow: []string{"short-polls"}}, r.Declared)
	var written bytes.Buffer
	require.NoError(t, Write(&written, r.Ops))
	for _, ops := range [][]operation.Op{r.Ops, record(t, written.String()).Ops} {
		fenced, settled := conditionsOf(ops)
		require.Equal(t, []bool{true, false, false, false}, fenced, written.String())
		require.Equal(t, []bool{false, false, true, false}, settled, written.String())
	}
}

func TestBadNemesisEvents(t *testing.T) {
	for _, c := range []struct{ old, bad, says string }{
		{`"before":3`, `"before":7`, "is later than the time of the fence"},
		{`"settled","time":6`, `"settled"`, "time"},
		{`"kill","time":2`, `"kill"`, "a fault needs a time"},
		{`"allow"`, `"alow"`, `unknown field "alow"`},
		{`"semantics":"kafka",`, ``, "needs an object with the field semantics"},
	} {
		var r Reader
		err := r.Add("h", Auto, strings.NewReader(strings.Replace(withNemesis, c.old, c.bad, 1)))
		if err == nil {
			_, err = r.Finish()
		}
		require.ErrorContains(t, err, c.says)
	}
}
