package output

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const ownText = "own first\nsecond\nend\n"

var commented = own.Commented(LineComment)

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

func TestFilesWithoutAChecksumNeedForce(t *testing.T) {
	for name, kind := range map[string]Kind{"listed": own, "commented": commented} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			err := Write(put(t, "released", ownText), kind, Bytes("own new\n"))
			require.ErrorIs(t, err, ErrEdited)
			require.ErrorContains(t, err, "released has no checksum")
			requireText(t, ownText, "released")
			release := Force()
			require.NoError(t, Write("released", kind, Bytes(ownText)))
			release()
			require.NoError(t, Check("released", kind))
		})
	}
}

func TestCommentSurvivesACopyWithOtherLineEnds(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("file", commented, Bytes(ownText)))
	require.NoFileExists(t, ChecksumsFile)
	require.NoError(t, Check(put(t, "converted", strings.ReplaceAll(readText(t, "file"), "\n", "\r\n")), commented))
}

func TestAppendKeepsTheChecksum(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, data := range []string{"own ", "", "more"} {
		require.NoError(t, Append("file", own, []byte(data)))
	}
	requireText(t, "own more", "file")
	require.ErrorIs(t, Append(put(t, "file", "own "), own, nil), ErrEdited)
}

func TestKilledCommandLeavesNothingThatSeemsEdited(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Stream("file", own, Bytes("own old")))
	require.NoError(t, Stream("file", own, func(w io.Writer) error {
		return errors.Join(Bytes(ownText)(w), Check("file", own))
	}))
	require.NoError(t, listAround("file", checksumOf(put(t, "next", "own new"), nil), false, func() error {
		return errors.Join(Check("file", own), os.Rename("next", "file"), Check("file", own))
	}))
	require.ErrorIs(t, Check(put(t, "file", ownText), own), ErrEdited)
}

func TestChecksumLiesBesideTheTargetOfALink(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, Write("dir/file", own, Bytes(ownText)))
	require.NoError(t, os.Symlink("dir/file", "link"))
	require.NoError(t, Write("link", own, Bytes("own new")))
	require.NoError(t, Check("dir/file", own))
	require.NoFileExists(t, ChecksumsFile)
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
