package vectors

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func sample(t *testing.T) string {
	data, err := os.ReadFile("testdata/purge.itf.json")
	require.NoError(t, err)
	return string(data)
}

func TestWriteReproducesParsedFile(t *testing.T) {
	c, err := Parse([]byte("\ufeff" + sample(t)))
	require.NoError(t, err)
	require.Equal(t, []View{{Messages: []string{}, Bookmark: -1}}, c.Steps[0].Allowed)
	var written strings.Builder
	require.NoError(t, c.Write(&written))
	require.Equal(t, sample(t), written.String())
}

func TestParseRejectsMalformedCases(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"\n]}", "", "not an ITF trace"},
		{`"suite":"purge"`, `"status":"ok"`, "not a test vector"},
		{`"version":"1"`, `"version":"2"`, `unsupported version "2"`},
		{`"states"`, `"other"`, "no step after init"},
		{`{"#bigint":"-1"}`, `1.5`, "step 0: expected a 32-bit integer"},
		{`"recover"`, `"replay"`, `action "replay": expected one of [recover]`},
		{`"apply"`, `"checkpoint"`, "step 1: checkpoint cannot commit 1 ops"},
		{`"allowed":`, `"other":`, "step 0: allowed must be empty after a crash, and only then"},
		{`"number":{"#bigint":"1"}`, `"number":{"#bigint":"2"}`, "op 2: expected the number 1"},
		{`"kind":"purge"`, `"kind":"deleteRecords"`, `kind "deleteRecords"`},
		{`"kind":"purge"`, `"kind":"append"`, "an append needs messages"},
		{`"kind":"append"`, `"kind":"purge"`, "invalid generation 0"},
	} {
		_, err := Parse([]byte(strings.Replace(sample(t), c.old, c.new, 1)))
		require.ErrorContains(t, err, c.want)
	}
}
