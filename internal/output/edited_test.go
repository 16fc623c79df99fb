package output

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const ownText = "own first\nsecond\nend\n"

var commented = own.Commented("# %s", "end")

func readText(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestEditedFilesAreReplacedOnlyByForce(t *testing.T) {
	for kindName, kind := range map[string]Kind{"listed": own, "commented": commented} {
		for changeName, change := range map[string]func() error{
			"Write":  func() error { return Write("file", kind, Bytes(ownText)) },
			"Stream": func() error { return Stream("file", kind, Bytes(ownText)) },
			"Remove": func() error { return Remove("file", kind) },
		} {
			for editName, edit := range map[string]func(string) string{
				"append":   func(text string) string { return text + "mine\n" },
				"replace":  func(text string) string { return strings.Replace(text, "second", "SECOND", 1) },
				"truncate": func(string) string { return "own first\n" },
			} {
				t.Run(kindName+" "+changeName+" "+editName, func(t *testing.T) {
					t.Chdir(t.TempDir())
					require.NoError(t, Stream("file", kind, Bytes(ownText)))
					require.NoError(t, Write("file", kind, Bytes(ownText)))
					edited := edit(readText(t, "file"))
					put(t, "file", edited)
					require.ErrorIs(t, change(), ErrEdited)
					requireText(t, edited, "file")
					release := Force()
					require.NoError(t, change())
					release()
					require.NoError(t, change())
				})
			}
		}
	}
}

func TestFilesWithoutAChecksumAreReplaced(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write(put(t, "released", ownText), commented, Bytes(ownText)))
	require.NoFileExists(t, ChecksumsFile)
	converted := put(t, "converted", strings.ReplaceAll(readText(t, "released"), "\n", "\r\n"))
	require.NoError(t, Check(converted, commented))

	require.NoError(t, Write("killed", own, Bytes(ownText)))
	f, err := Append("killed", own)
	require.NoError(t, err)
	require.NoError(t, Bytes("half a line")(f))
	require.NoError(t, Check("killed", own))
	require.NoError(t, f.Close())
	require.NoError(t, Check("killed", own))
	require.ErrorIs(t, Check(put(t, "killed", ownText), own), ErrEdited)
}

func TestChecksumsOfConcurrentWrites(t *testing.T) {
	t.Chdir(t.TempDir())
	names := []string{"a", "a b", "a\nb", `"a" `}
	for i := range 20 {
		names = append(names, fmt.Sprint(i))
	}
	var writers sync.WaitGroup
	for _, name := range names {
		writers.Go(func() { require.NoError(t, Stream(name, own, Bytes(ownText+name))) })
	}
	writers.Wait()
	for _, name := range names {
		require.NoError(t, Check(name, own))
		require.ErrorIs(t, Check(put(t, name, ownText), own), ErrEdited, name)
		require.NoError(t, Remove(name, Claimed))
	}
	require.NoFileExists(t, ChecksumsFile)
}

func TestDamagedChecksumsFile(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("file", own, Bytes(ownText)))
	line := readText(t, ChecksumsFile)
	for _, text := range []string{strings.ReplaceAll(line, "\n", "\r\n"), strings.TrimSpace(line), "\x00garbage\n\n" + line, "\ufeff" + line} {
		put(t, ChecksumsFile, text)
		require.NoError(t, Check(put(t, "file", ownText), own), "%q", text)
		require.ErrorIs(t, Check(put(t, "file", "own edited"), own), ErrEdited, "%q", text)
	}
}
