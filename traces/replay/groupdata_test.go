package replay

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// heldOf counts the steps of the behaviours in which a replica purges messages or bookmarks, or has
// bookmarks after a boot. Without such steps, replay would compare only empty states. Purges are not
// counted for the advance design, which has no purge ops.
func heldOf(list []*behaviours.Behaviour) map[string]int {
	n := map[string]int{"bookmarks after a boot": 0}
	if list[0].Design != "advance" {
		n["purges of messages"], n["purges of bookmarks"] = 0, 0
	}
	removes := observe.PurgeComplete
	if VariantsOf(list[0]).InPlace {
		removes = observe.PurgeBegin
	}
	for _, b := range list {
		booted := map[string]bool{}
		for i := 1; i < len(b.Acts); i++ {
			a := &b.Acts[i]
			r, _ := a.With["r"].(string)
			switch a.Action {
			case observe.Boot:
				booted[r] = true
			case behaviours.PurgeLocally, removes:
				before := b.Acts[i-1].State["rep"].(map[string]any)[r].(map[string]any)
				if hasMessages(before) {
					n["purges of messages"]++
				}
				if hasBookmark(before) {
					n["purges of bookmarks"]++
				}
			}
			if booted[r] && hasBookmark(a.State["rep"].(map[string]any)[r].(map[string]any)) {
				n["bookmarks after a boot"]++
			}
		}
	}
	return n
}

// hasMessages reports whether a replica of the specification has visible messages.
func hasMessages(f map[string]any) bool {
	if msgs, ok := f["msgs"].([]any); ok {
		return len(msgs) > int(f["start"].(float64))
	}
	return f["end"].(float64) > f["start"].(float64)
}

// bookmarkIn returns the bookmark in f, the specification's state of one replica. It returns nil if
// the replica is down or has no bookmark.
func bookmarkIn(f map[string]any) map[string]any {
	bm := f["bm"].(map[string]any)
	if k, ok := bm["k1"].(map[string]any); ok {
		bm = k
	}
	if f["up"] != true || bm["o"].(float64) < 0 {
		return nil
	}
	return bm
}

func hasBookmark(f map[string]any) bool { return bookmarkIn(f) != nil }

// misplaced checks that replay reports a difference if a behaviour expects a wrong consumer offset.
func misplaced(t *testing.T, list []*behaviours.Behaviour) {
	for _, b := range list {
		for i := range b.Acts {
			rep := b.Acts[i].State["rep"].(map[string]any)
			for _, name := range slices.Sorted(maps.Keys(rep)) {
				bm := bookmarkIn(rep[name].(map[string]any))
				if bm == nil {
					continue
				}
				short := *b
				short.Acts = b.Acts[:i+1]
				was := bm["o"]
				bm["o"] = was.(float64) + 7
				diff, err := Replay(&short, 0)
				bm["o"] = was
				require.NoError(t, err)
				require.NotNil(t, diff)
				require.True(t, strings.HasPrefix(diff.Field, "rep."+name+".bm"), diff.Field)
				return
			}
		}
	}
	t.Fatal("no replica ever has a bookmark")
}
