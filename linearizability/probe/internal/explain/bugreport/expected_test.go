package bugreport

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/model/operation"
)

func load(t *testing.T, rows string) *contract.History {
	h, err := contract.LoadStream("history", strings.NewReader("process,call,return,f,payloads,position,at,strategy,max,records,which,outcome\n"+rows))
	require.NoError(t, err)
	return h
}

func TestAcceptedReplies(t *testing.T) {
	const (
		stored  = "p,1,2,append,a;b;c,0,,,,,,\n"
		deleted = stored + "p,3,4,delete-records,,1,1,,,,,\n"
	)
	c, err := contract.Find("continue")
	require.NoError(t, err)
	for rows, want := range map[string][]string{
		deleted + "p,5,6,list-offsets,,0,,,,,earliest,":                                  {"1"},
		deleted + "p,5,6,list-offsets,,0,,,,,latest,":                                    {"3"},
		deleted + "p,5,6,poll,,,,first,1,0=a,,":                                          {"1=b"},
		deleted + "p,5,6,poll,,,0,offset,1,0=a,,":                                        {"offset-out-of-range"},
		deleted + "p,5,6,poll,,,,first,1,1=b,,":                                          nil,
		stored + "q,3,,delete-records,,,1,,,,,info\np,5,6,list-offsets,,2,,,,,earliest,": {"0", "1"},
	} {
		h := load(t, rows)
		require.Equal(t, want, acceptedReplies(&c, h, []*operation.Op{&h.Foreign[2]}), rows)
	}
}

func TestFatalRequestFollowsTheLastReplyAndFault(t *testing.T) {
	p := probe{&Directory{Recording: &play.Recording{Result: &result.Result{Faults: []fault.Event{{Fault: fault.Exit, From: 90, To: 90}}}}}}
	p.Nodes, p.History = 1, load(t, `p,10,11,poll,,,,first,1,,,fail
p,20,21,append,a,0,,,,,,
p,30,31,poll,,,,last,1,,,fail
p,40,41,poll,,,,first,1,,,fail`)
	require.Same(t, &p.History.Foreign[2], p.fatalRequest())
	p.Result.Faults = append(p.Result.Faults, fault.Event{Fault: "kill", From: 25, To: 50})
	require.Nil(t, p.fatalRequest())
}
