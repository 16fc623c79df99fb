package doctest

import (
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// failure records that a test would have failed.
type failure struct {
	testing.TB
	failed bool
}

func (f *failure) Errorf(string, ...any) { f.failed = true }
func (f *failure) FailNow()              { runtime.Goexit() }

func fails(t *testing.T, test func(testing.TB)) bool {
	f := &failure{TB: t}
	var wg sync.WaitGroup
	wg.Go(func() { test(f) })
	wg.Wait()
	return f.failed
}

func saved(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	return name
}

func TestGenerated(t *testing.T) {
	page := saved(t, "a\n<!-- x: begin -->\nold\n<!-- x: end -->\nb\n")
	Generated(t, page, "x", "old\n", false)
	require.True(t, fails(t, func(t testing.TB) { Generated(t, page, "x", "new\n", false) }))
	require.True(t, fails(t, func(t testing.TB) { Generated(t, page, "y", "", true) }))

	Generated(t, page, "x", "new\n", true)
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Equal(t, "a\n<!-- x: begin -->\nnew\n<!-- x: end -->\nb\n", string(text))
}

func TestDescriptions(t *testing.T) {
	source := saved(t, `package p

// Alone is a kind
// of its own.
//
// Only the code says this.
const Alone Kind = "alone"

// These are kinds.
const (
	// Cut cuts a | b.
	Cut Kind = "cut"
	Bare Kind = "bare"
	// Cut is named here.
	Stale Kind = "stale"
	// Other has another type.
	Other Class = "other"
)

type Fault struct {
	// At is the time.
	At int `+"`json:\"at,omitempty\"`"+`
	Hidden int `+"`json:\"-\"`"+`
	private int
}
`)
	kinds := DescribeConstants(t, source, "Kind")
	require.Equal(t, "A kind of its own.", kinds.Of("alone"))
	require.Equal(t, "It cuts a | b.", kinds.Of("cut"))
	for _, name := range []string{"bare", "stale", "other"} {
		require.True(t, fails(t, func(t testing.TB) { DescribeConstants(t, source, "Kind").Of(name) }), name)
	}
	require.True(t, fails(t, func(t testing.TB) { DescribeFields(t, source, "Absent") }))
	require.Equal(t, "| Field | Meaning |\n|---|---|\n| `at` | The time. |\n", DescribeFields(t, source, "Fault").Table("Field", "Meaning"))
}
