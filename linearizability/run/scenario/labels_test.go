package scenario

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// In the packages that a scenario runs, every dotted string literal is a known disk call label, or
// the stem of one.
func TestLabelsMatchTheImplementation(t *testing.T) {
	literal := regexp.MustCompile(`"([a-z]+\.[a-z.-]+)"|label ?\+ ?"([a-z.-]+)"`)
	comment := regexp.MustCompile(`//.*`)
	impl := os.DirFS("../../../impl")
	inSource := map[string]bool{"": true}
	err := fs.WalkDir(impl, ".", func(name string, _ fs.DirEntry, err error) error {
		if slices.Contains([]string{"host", "internal/panicsite", "meta", "node", "sim", "vfs/gatherfs", "vfs/powerfs"}, name) {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(impl, name)
		for _, match := range literal.FindAllStringSubmatch(comment.ReplaceAllString(string(source), ""), -1) {
			inSource[match[1]+match[2]] = true
		}
		return err
	})
	require.NoError(t, err)
	listed := map[string]bool{}
	for _, group := range labelGroups {
		for _, part := range slices.Concat(group.stems, group.suffixes) {
			listed[part] = true
		}
	}
	require.Equal(t, inSource, listed, "update labelGroups")
}
