package script

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
)

func TestFaultsAtCallsPrintAsTheyParse(t *testing.T) {
	text := header + "\ntarget nats\nnodes 3\n\nappend m1\nwrite-back\nerror-call leader write a/*.log nth=2 error=short\npurge\n" +
		"power-call all rename a/* during=recovery\ntrace-calls follower\npurge\n" +
		"power-call all fsync a keep=unlink:a:b/*:2\npurge\npower all keep=none\npower leader keep=journaled\npower all tear=write:*.log\npower all zero=write:a\n"
	s, err := Parse("s", text)
	require.NoError(t, err)
	require.Equal(t, text, s.String())
	require.Len(t, s.Keep(func(i int) bool { return i != 3 }).Steps, 11, "a fault goes with its request")
}

func TestMalformedFaultsAtCalls(t *testing.T) {
	for steps, says := range map[string]string{
		"kill-call all\npurge":                              "a path pattern",
		"kill-call all read a\npurge":                       "one of the calls",
		"kill-call fsync a\npurge":                          "takes one of",
		"kill-call all fsync [\npurge":                      "expected a pattern",
		"kill-call all fsync /a\npurge":                     "within the data directory",
		"kill-call all fsync a nth=0\npurge":                "whole number",
		"kill-call all fsync a nth=1 nth=2\npurge":          "only once",
		"kill-call all fsync a error=EIO\npurge":            "no meaning",
		"error-call all fsync a error=short\npurge":         "the errors of fsync",
		"error-call all fsync a during=recovery":            "no meaning",
		"kill-call leader fsync a during=recovery":          "needs the nodes all",
		"kill-call all fsync a keep=none\npurge":            "no meaning",
		"power all nth=2":                                   "no meaning",
		"power all during=recovery":                         "no meaning",
		"power all keep=some":                               "expected keep=none",
		"power all drop=none":                               "expected keep=none",
		"power all drop=fsync:a":                            "a call that changes the disk",
		"power all drop=write:":                             "expected a pattern",
		"power all drop=write:a:0":                          "whole number",
		"power all zero=unlink:a":                           "only a write",
		"power all tear=unlink:a":                           "only a write",
		"power all keep=none drop=write:a":                  "only one of",
		"kill-call all fsync a":                             "a request must follow",
		"kill-call all fsync a\nheal":                       "a request must follow",
		"purge\n+1ms kill-call all fsync a during=recovery": "cannot race",
	} {
		_, err := Parse("s", header+"\n"+steps)
		require.ErrorContains(t, err, says, steps)
	}
}

func TestSelectorsSurviveOtherNames(t *testing.T) {
	var calls []powerfs.Call
	for _, path := range []string{"t-x7/00012.log", "t-x7/00013.log", "t-x7-0.4f9a0c77be-delete/a b#[", "t-x7/meta"} {
		calls = append(calls, powerfs.Call{Kind: powerfs.Unlink, Path: path})
	}
	require.Equal(t, []powerfs.Selector{
		{Kind: "unlink", Pattern: "*/*.log", Nth: 1}, {Kind: "unlink", Pattern: "*/*.log", Nth: 2},
		{Kind: "unlink", Pattern: "*.*-delete/a?b??", Nth: 1}, {Kind: "unlink", Pattern: "*/meta", Nth: 1},
	}, Selectors(calls, "t-x7"))
}

func TestSelectorOfAConsumersCallDoesNotDependOnOtherConsumers(t *testing.T) {
	first := powerfs.Call{Kind: powerfs.Rename, Path: "topic/7/consumer-1/12.tmp"}
	second := powerfs.Call{Kind: powerfs.Rename, Path: "topic/7/consumer-2/13.tmp"}
	want := powerfs.Selector{Kind: powerfs.Rename, Pattern: "*/*/consumer-1/*.tmp", Nth: 1}
	require.Equal(t, want, Selectors([]powerfs.Call{first, second}, "topic")[0])
	require.Equal(t, want, Selectors([]powerfs.Call{second, first}, "topic")[1])
	require.Equal(t, "consumer-*", Selectors([]powerfs.Call{{Path: "consumer-1234"}}, "topic")[0].Pattern)
}
