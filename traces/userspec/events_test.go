package userspec

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces"
)

func TestReadRejectsWhatIsNoEvent(t *testing.T) {
	for line, want := range map[string]string{
		`[1]`:                                              "each line must be one JSON object",
		`{"args":{}}`:                                      `missing field "action"`,
		`{"action":1}`:                                     `field "action" must be a string`,
		`{"action":"A","arg":{}}`:                          `unknown field "arg" (similar: args)`,
		`{"action":"A","args":1}`:                          "must be an object or an array",
		`{"action":"A","state":[]}`:                        `field "state" must be an object`,
		`{"action":"A","state":{"x":[null]}}`:              "/state/x/0 is null",
		`{"action":"A","state":{"x":1.5}}`:                 "/state/x is 1.5, but TLC has only the integers",
		`{"action":"A","args":[2147483648]}`:               "/args/0 is 2147483648",
		`{"action":"A","state":{"x":1,"x":2}}`:             `"x"`,
		`{"action":"A"}{"action":"B"}`:                     "line",
		`{"action":"A","state":{"x":`:                      "line",
		`{"format":"purgelab-trace","version":4}`:          "has no header",
		`{"action":"A","args":` + strings.Repeat("[", 200): "nested more than 100 levels",
	} {
		_, err := Read(strings.NewReader("{\"action\":\"A\"}\n\n"+line+"\n"), "t")
		require.ErrorAs(t, err, new(*traces.LineError), line)
		require.ErrorContains(t, err, "t:3: ", line)
		require.ErrorContains(t, err, want, line)
	}
	_, err := Read(strings.NewReader("\n"), "t")
	require.ErrorContains(t, err, "the file has no events")
}

func TestSpellingsOfAnEventAreEqual(t *testing.T) {
	encoded := func(text string) []byte {
		trace, err := Read(strings.NewReader(text), "t")
		require.NoError(t, err)
		return trace.encoded()
	}
	want := encoded(`{"action":"A","state":{"x":[10,"y"]}}`)
	for _, text := range []string{
		"\ufeff" + `{"action":"A","state":{"x":[10,"y"]}}` + "\r\n\r\n",
		` { "state": {"x": [1e1, "\u0079"]}, "args": null, "action": "A" }`,
	} {
		require.Equal(t, want, encoded(text), text)
	}
	require.NotEqual(t, want, encoded(`{"action":"A","state":{"x":[-10,"y"]}}`))
}
