package transfer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/storage/engine"
	"purgelab/model/op"
)

// sourceWith returns an engine with twelve messages of the given size, appended from op 2 on.
func sourceWith(t *testing.T, l layout, text string, size int) engine.Engine {
	var h history
	for range 12 {
		h = append(h, engine.Effect{Kind: engine.Append, Timestamp: 100, Payloads: []op.Payload{op.Payload(strings.Repeat(text, size))}})
	}
	return applied(t, l, on(newDisk(t).FS(), first, dir, 0), h, op.Number(len(h)+1))
}

// In reset-record, replicas whose floors differ hold different messages at the same offsets. A
// download that began with one of them must complete with the other, and neither may fail.
func TestResumeFromASenderWithOtherMessages(t *testing.T) {
	each(t, func(t *testing.T, l layout) {
		for _, size := range []int{3, 10, 17, 90} {
			for chunks := range 12 {
				t.Run(fmt.Sprintf("%d bytes after %d chunks", size, chunks), func(t *testing.T) {
					fs := newDisk(t).FS()
					s, m := offered(t, sourceWith(t, l, "a", 10), SenderOptions{ChunkBytes: 1})
					p := begin(t, l, fs, m)
					_, err := move(s, p, chunks)
					require.NoError(t, err)
					p.Close()

					e := sourceWith(t, l, "b", size)
					s, m = offered(t, e, SenderOptions{ChunkBytes: 1})
					p = begin(t, l, fs, m)
					for refusals := 0; p.Left() > 0; refusals++ {
						require.Less(t, refusals, 2*len(m.Point.Pieces)+1)
						if _, err := move(s, p, 100); err != nil {
							reason, _ := Refused(err)
							require.Equal(t, WrongChunk, reason, "%v", err)
						}
					}
					require.Equal(t, shown(t, e), shown(t, openInstalled(t, l, fs, p)))
				})
			}
		}
	})
}
