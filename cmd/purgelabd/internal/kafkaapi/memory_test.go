package kafkaapi_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/internal/suite"
)

// Leaders and followers keep nothing of the size of a batch, whichever API has written or read it.
func TestPartitionsKeepNoLargeBatches(t *testing.T) {
	suite.Integration(t)
	const topics, replicas, batchBytes = 3, 3, 4 << 20
	c := servertest.Start(t, servertest.Options{Nodes: replicas})
	call := func(method, path, body string) {
		eventually(t, path, func() bool {
			req, err := http.NewRequest(method, "http://"+c.Nodes[0].HTTP+"/v1/topics/"+path, strings.NewReader(body))
			require.NoError(t, err)
			resp, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			defer resp.Body.Close()
			_, err = io.Copy(io.Discard, resp.Body)
			return err == nil && (resp.StatusCode < 300 || resp.StatusCode == http.StatusConflict && method == "PUT")
		})
	}
	onLeader := func(topic string, do func(*wire) int16) {
		eventually(t, "the leader", func() bool { return do(dial(t, leaderOf(t, c, topic).Kafka)) == 0 })
	}
	for i := range topics {
		call("PUT", fmt.Sprint(i), `{"design":"advance"}`)
		call("POST", fmt.Sprint(i, "/partitions/0/append"), `{"payloads":["a"]}`)
	}
	before := liveHeap()
	for _, step := range []struct {
		name string
		run  func(topic string)
	}{
		{"append", func(topic string) {
			call("POST", topic+"/partitions/0/append", `{"payloads":["`+strings.Repeat("x", batchBytes)+`"]}`)
		}},
		{"poll", func(topic string) { call("POST", topic+"/partitions/0/poll", `{"at":1}`) }},
		{"Produce", func(topic string) {
			batch := batchOfSizes(slices.Repeat([]int{batchBytes / 64}, 64)...)
			onLeader(topic, func(w *wire) int16 { return produced(w.do(produceRequest(topic, batch)))[0].ErrorCode })
		}},
		{"Fetch", func(topic string) {
			onLeader(topic, func(w *wire) int16 { return fetched(w.do(fetchRequest(topic, batchBytes, 1)))[0].ErrorCode })
		}},
	} {
		for i := range topics {
			step.run(fmt.Sprint(i))
		}
		// One batch on each leader would exceed the limit, which leaves room for the buffers between nodes.
		const limit = topics * batchBytes * 3 / 4
		growth := liveHeap() - before
		for end := time.Now().Add(servertest.Patience / 4); growth > limit && time.Now().Before(end); growth = liveHeap() - before {
			time.Sleep(200 * time.Millisecond)
		}
		require.LessOrEqual(t, growth, limit, step.name)
	}
}
