package powerfs

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

type withoutFish struct{}

func (withoutFish) Name(path string) string { return strings.ReplaceAll(path, "fish", "hidden") }

func TestFilteredCallMatchesBothOfItsPaths(t *testing.T) {
	for _, pattern := range []string{"PUT/fish/*", "PUT/hidden/*"} {
		var store Store
		store.FilterNames(withoutFish{})
		covers := func(path string) bool { return strings.Contains(path, "fish") }
		watch := store.Watch(Trap{Selector: Selector{Kind: HTTP, Pattern: pattern, Nth: 1}, Covers: covers})
		failure, _ := store.Intercept(Call{Kind: HTTP, Path: "PUT/fish/1"})
		require.Equal(t, FailsBefore, failure, pattern)
		calls, _ := watch.Close()
		require.Equal(t, "PUT/hidden/1", calls[0].Path)
		require.True(t, calls[0].Within(covers))
	}
}
