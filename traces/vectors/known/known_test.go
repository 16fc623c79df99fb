package known

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

func line(t *testing.T, text string) Line {
	l, ok := parseLine(text)
	require.True(t, ok, text)
	require.Equal(t, text, l.String())
	return l
}

func read(t *testing.T, text string) (List, error) {
	file := filepath.Join(t.TempDir(), "known.txt")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	return Read(file)
}

func written(t *testing.T, l List) string {
	var text strings.Builder
	require.NoError(t, l.Write(&text))
	return text.String()
}

func TestLineCoversOnlyFaultsThatCanShowItsBug(t *testing.T) {
	for _, c := range []struct {
		listed, found string
		covers        bool
	}{
		{"crash in append", "crash in append", true},
		{"crash in append", "power-loss in append", true},
		{"crash in append", "crash in append, then power-loss", true},
		{"crash after append", "crash in append", true},
		{"power-loss in append", "crash in append, then power-loss", true},
		{"power-loss in append", "posix-power-loss in append", true},
		{"power-loss between requests", "crash in append, then power-loss", true},
		{"io-error in append, then crash", "io-error in append, then power-loss", true},

		{"crash in append", "crash in deleteRecords", false},
		{"crash in append", "crash after append", false},
		{"crash in append", "crash between requests", false},
		{"crash in append", "no-fault in append", false},
		{"crash in append", "io-error in append, then crash", false},
		{"power-loss in append", "crash in append", false},
		{"posix-power-loss in append", "power-loss in append", false},
		{"power-loss between requests", "power-loss in append", false},
		{"power-loss between requests", "crash between requests", false},
		{"crash in append, then power-loss", "power-loss in append", false},
		{"io-error in append, then crash", "ignored io-error in append, then crash", false},
		{"io-error in append, then crash", "io-error in append", false},
		{"no-fault in append", "full-disk in append", false},
	} {
		with := func(faults string) Line { return line(t, "messages; "+faults+"; a message is lost") }
		require.Equal(t, c.covers, List{Lines: []Line{with(c.listed)}}.Covers(with(c.found).Failure), "%+v", c)
	}
}

func TestLineCoversOnlyItsOwnHarm(t *testing.T) {
	lost := func(detail string) Failure {
		return Failure{Guarantee: "messages", Symptom: "a message is lost", Detail: detail, Fault: Crash}
	}
	covers := func(listed, found Failure) bool { return List{Lines: []Line{{Failure: listed}}}.Covers(found) }
	for _, worsening := range [][]string{
		{OwnAppend, LatestAppend, EarlierAppends}, {OwnAppend, LaterAppends}, {OneAtCutoff, SeveralAtCutoff, BeforeOthers},
		{OwnRemoval, LatestRemoval, EarlierRemovals}, {OwnRemoval, LaterRemovals}, {EmptyMessage, NeverAppended},
	} {
		for i, listed := range worsening {
			for k, found := range worsening {
				require.Equal(t, k <= i, covers(lost(listed), lost(found)), "listed: %s; found: %s", listed, found)
			}
		}
	}
	require.False(t, covers(lost(EarlierAppends), lost(BeforeOthers)))
	require.False(t, covers(lost(EarlierAppends), lost(LaterAppends)))
	require.False(t, covers(lost(EarlierRemovals), lost(LaterRemovals)))
	other := lost(LatestAppend)
	other.Guarantee = "durable-appends"
	require.False(t, covers(lost(LatestAppend), other))
	other = lost(LatestAppend)
	other.Symptom = "a read disagrees with the view"
	require.False(t, covers(lost(LatestAppend), other))
}

func TestListKeepsTheLinesThatNoOtherCovers(t *testing.T) {
	const (
		kill   = "opens; crash in append; the adapter exits; case b, beyond --smoke"
		power  = "opens; power-loss in append; the adapter exits; case a"
		second = "opens; crash in append, then power-loss; the adapter exits; case c"
	)
	var l List
	for _, text := range []string{second, power, kill, second} {
		l.Add(line(t, text))
	}
	require.Equal(t, header+"\n"+kill+"\n"+power+"\n", written(t, l))
	require.Equal(t, []Line{line(t, power)}, l.NotSeen([]Failure{line(t, kill).Failure}))
	require.Equal(t, []Line{line(t, kill)}, l.NotSeen([]Failure{line(t, power).Failure}))
	require.Len(t, l.NotSeen([]Failure{line(t, second).Failure}), 2)
}

func TestErrorOfALogStaysInItsField(t *testing.T) {
	f := Failure{Guarantee: "opens", Symptom: "the request recover fails", Detail: "error: a; case b\r\n# c\x1b[0m\xff", Fault: Crash}
	var l List
	l.Add(Line{Failure: f, Case: "a"})
	again, err := read(t, written(t, l))
	require.NoError(t, err)
	require.Equal(t, l, again)
	require.True(t, again.Covers(f))
}

func TestListIsReadInEveryEncoding(t *testing.T) {
	const text = header + "\n" +
		"delete-records-002 step 1: messages: a message is lost; fault power-loss in step 1 at fsync log\n" +
		"messages; power-loss after append; a message is lost; only the latest append; case delete-records-002\n"
	want, err := read(t, text)
	require.NoError(t, err)
	require.Len(t, want.Lines, 1)
	require.Len(t, want.Released, 1)
	require.Equal(t, text, written(t, want))
	encodings := []encoding.Encoding{unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM)}
	for _, end := range []string{"\n", "\r\n", "\r"} {
		for _, encoding := range encodings {
			saved, err := encoding.NewEncoder().String(strings.ReplaceAll(text, "\n", end))
			require.NoError(t, err)
			got, err := read(t, saved)
			require.NoError(t, err, "%v, %q", encoding, end)
			require.Equal(t, want, got, "%v, %q", encoding, end)
		}
	}
}

func TestMalformedLineIsNamed(t *testing.T) {
	for _, text := range []string{
		"messages", "messages; crash in append", "messages; crash in append; case a", "messages; kill in append; lost",
		"messages; ignored crash in append; lost", "messages; crash in append, then io-error; lost", "messages; crash in append; a; b; c",
	} {
		_, err := read(t, "# A comment.\n"+text)
		require.ErrorContains(t, err, "known.txt:2: ", text)
	}
}

func TestReleasedLineIgnoresItsCall(t *testing.T) {
	l, ok := parseReleased("purge-001 step 3: messages: a message is lost; fault power-loss in step 2 at fsync log")
	require.True(t, ok)
	require.Equal(t, Place{"purge-001", 3, 2, "messages", "a message is lost"}, l.Place)
	require.True(t, l.Covers("io-error", true, false))
	require.False(t, l.Covers("crash", true, false))
	require.True(t, l.Covers("crash", true, true))
	require.False(t, l.Covers("journal-loss", false, true))
}
