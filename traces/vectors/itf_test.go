package vectors

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func sample(t *testing.T) string {
	data, err := os.ReadFile("testdata/purge.itf.json")
	require.NoError(t, err)
	return string(data)
}

func TestVersion1IsReadButNotWritten(t *testing.T) {
	c, err := Parse([]byte("\ufeff" + sample(t)))
	require.NoError(t, err)
	require.Equal(t, []View{{Messages: []string{}, Bookmark: -1}}, c.Steps[0].Allowed)
	require.ErrorContains(t, c.Write(io.Discard), "only version 2 is written")
}

func TestParseRejectsMalformedCases(t *testing.T) {
	for _, c := range []struct{ old, new, want string }{
		{"\n]}", "", "not an ITF trace"},
		{`"suite":"purge"`, `"status":"ok"`, "not a test vector"},
		{`"version":"1"`, `"version":"3"`, `unsupported version "3"`},
		{`"states"`, `"other"`, "no step after init"},
		{`{"#bigint":"-1"}`, `1.5`, "step 0: expected a 32-bit integer"},
		{`"recover"`, `"replay"`, `action "replay": expected one of [recover]`},
		{`"apply"`, `"checkpoint"`, "step 1: checkpoint cannot commit 1 ops"},
		{`"allowed":`, `"other":`, `step 0: the field "allowed" is missing`},
		{`"allowed":[]`, `"allowed":[{"applied":{"#bigint":"0"}}]`, `view lacks the field "generation"`},
		{`,"bookmark":{"#bigint":"-1"}`, ``, `step 0: view lacks the field "bookmark"`},
		{`,"offset":{"#bigint":"0"}`, ``, `step 1: op lacks the field "offset"`},
		{`"allowed":[{"applied"`, `"allowed":[],"other":[{"applied"`, "step 0: allowed must be empty after a crash, and only then"},
		{`"number":{"#bigint":"1"}`, `"number":{"#bigint":"2"}`, "op 2: expected the number 1"},
		{`"kind":"purge"`, `"kind":"deleteRecords"`, `kind "deleteRecords"`},
		{`"kind":"purge"`, `"kind":"append"`, "an append needs messages"},
		{`"kind":"append"`, `"kind":"purge"`, "invalid generation 0"},
	} {
		_, err := Parse([]byte(strings.Replace(sample(t), c.old, c.new, 1)))
		require.ErrorContains(t, err, c.want)
	}
}

const sampleOfVersion2 = "testdata/delete-records-2.itf.json.gz"

func TestParseRejectsMalformedCasesOfVersion2(t *testing.T) {
	c, err := ReadFile(sampleOfVersion2, nil)
	require.NoError(t, err)
	var text strings.Builder
	require.NoError(t, c.Write(&text))
	again, err := Parse([]byte(text.String()))
	require.NoError(t, err)
	require.Equal(t, c, again)

	for _, c := range []struct{ old, new, want string }{
		{`,"quick":"true"`, ``, `#meta needs the field "quick"`},
		{`"bookmark":{"#bigint":"-1"},`, ``, `step 0: outcome lacks the field "bookmark"`},
		{`"needs":[],`, ``, `outcome lacks the field "needs"`},
		{`"needs":[]`, `"needs":["opens"]`, `needs "opens": expected one of`},
		{`"redo":[]`, `"redo":[{"#bigint":"0"}]`, "redo: index 0, but resend has 0 ops"},
		{`"end":{"#bigint":"0"}`, `"end":{"#bigint":"2000000000"}`, "an outcome has 0 messages"},
		{`,"incarnation":{"#bigint":"1"}`, ``, `"incarnation" is missing`},
		{`"faults":{"#bigint":"0"}`, `"faults":{"#bigint":"1"}`, "step 0: only a removal"},
		{`"faults":{"#bigint":"0"}`, `"faults":{"#bigint":"0"},"writeFaults":{"#bigint":"1"}`, "step 0: only an append"},
		{`"faults":{"#bigint":"0"}`, `"faults":{"#bigint":"0"},"writeFaults":{"#bigint":"3"}`, "writeFaults is 3"},
		{`"faults":{"#bigint":"0"},`, ``, `the field "faults" is missing`},
		{`"result":"ok",`, ``, `reply lacks the field "result"`},
		{`"retry":[{"#bigint":"0"}]`, `"retry":[]`, "needs one op to retry"},
		{`"crash"`, `"crashDuringApply"`, `action "crashDuringApply": expected one of`},
	} {
		_, err := Parse([]byte(strings.Replace(text.String(), c.old, c.new, 1)))
		require.ErrorContains(t, err, c.want)
	}
}

func TestReadFileRefusesTextBeyondTheLimit(t *testing.T) {
	var packed bytes.Buffer
	w, err := gzip.NewWriterLevel(&packed, gzip.HuffmanOnly) // within the limit on the ratio
	require.NoError(t, err)
	_, err = w.Write(make([]byte, MaxFileBytes+1))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	file := filepath.Join(t.TempDir(), "large.itf.json.gz")
	require.NoError(t, os.WriteFile(file, packed.Bytes(), 0o666))
	_, err = ReadFile(file, nil)
	require.ErrorContains(t, err, "large.itf.json.gz: the case exceeds the limit of 32 MiB")
}
