package httpapi_test

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/servertest"
)

// get requests a path outside /v1.
func get(t *testing.T, addr, path string) (status int, body string) {
	r, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + addr + path)
	require.NoError(t, err)
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	require.NoError(t, err)
	return r.StatusCode, string(text)
}

func TestReadinessNeedsAMajority(t *testing.T) {
	c := servertest.New(t, servertest.Options{Nodes: 3})
	n := c.Nodes[0]
	await := func(status int, text string) {
		t.Helper()
		got, body := get(t, n.HTTP, "/readyz")
		for end := time.Now().Add(servertest.Patience); got != status || !strings.Contains(body, text); got, body = get(t, n.HTTP, "/readyz") {
			require.True(t, time.Now().Before(end), "%d %s", got, body)
			time.Sleep(20 * time.Millisecond)
		}
		got, _ = get(t, n.HTTP, "/livez")
		require.Equal(t, 200, got)
	}
	n.Start()
	await(503, "the cluster has not formed")
	c.Nodes[1].Start()
	c.Nodes[2].Start()
	await(200, `"ok"`)
	c.Nodes[1].Stop()
	c.Nodes[2].Stop()
	await(503, "has no leader")
}

func kafkaClient(t *testing.T, addr string) *kgo.Client {
	k, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic("t"))
	require.NoError(t, err)
	t.Cleanup(k.Close)
	return k
}

func TestMetrics(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	c := client{t, n.HTTP}
	c.want("PUT /topics/t", `{"design":"advance"}`, 201, `{}`)
	c.want("POST "+partition+"append", `{"payloads":["a","b","c"]}`, 200, `{}`)
	c.want("POST "+partition+"delete-records", `{"at":1}`, 200, `{}`)
	c.want("POST "+partition+"delete-records", `{"at":9}`, 409, `{}`)
	for _, route := range []string{"POST " + partition + "chosen", "CHOSEN /topics/t", "GET /chosen", "GET /topics/chosen"} {
		c.try(route, nil, nil)
	}
	var cutoffs kadm.Offsets
	cutoffs.AddOffset("t", 0, 9, -1)
	_, err := kadm.NewClient(kafkaClient(t, n.Kafka)).DeleteRecords(t.Context(), cutoffs)
	require.NoError(t, err)

	status, text := get(t, n.HTTP, "/metrics")
	require.Equal(t, 200, status)
	for _, line := range []string{
		`requests_total{code="ok",operation="append",protocol="http"} 1`,
		`requests_total{code="ok",operation="PUT /topics/{topic}",protocol="http"} 1`,
		`requests_total{code="offset-out-of-range",operation="delete-records",protocol="http"} 1`,
		`requests_total{code="bad-request",operation="invalid",protocol="http"} 3`,
		`requests_total{code="OFFSET_OUT_OF_RANGE",operation="DeleteRecords",protocol="kafka"} 1`,
		`request_duration_seconds_count{operation="DeleteRecords",protocol="kafka"} 1`,
		`partition_is_leader{partition="0",topic="t"} 1`,
		`partition_start_offset{partition="0",topic="t"} 1`,
		`partition_end_offset{partition="0",topic="t"} 3`,
	} {
		require.Contains(t, text, "\npurgelabd_"+line+"\n")
	}
	require.NotContains(t, strings.ToLower(text), "chosen", "clients cannot add series")

	c.want("DELETE /topics/t", ``, 200, `{}`)
	_, text = get(t, n.HTTP, "/metrics")
	require.NotContains(t, text, `topic="t"`)

	page, err := http.NewRequest("GET", "http://"+n.HTTP+"/metrics", nil)
	require.NoError(t, err)
	page.Header.Set("Origin", "http://localhost")
	r, err := http.DefaultClient.Do(page)
	require.NoError(t, err)
	defer r.Body.Close()
	require.Equal(t, 403, r.StatusCode)
}

// The nodes are replaced one at a time with empty directories, each as soon as its predecessor is ready.
func TestRollOnReadiness(t *testing.T) {
	cluster := servertest.Start(t, servertest.Options{Nodes: 3})
	c := client{t, cluster.Nodes[0].HTTP}
	c.want("PUT /topics/t", `{"design":"advance"}`, 201, `{}`)
	const records = 5
	for range records {
		c.want("POST "+partition+"append", `{"payloads":["`+strings.Repeat("x", 1<<20)+`"]}`, 200, `{}`)
	}
	for _, n := range cluster.Nodes {
		n.Stop()
		require.NoError(t, os.RemoveAll(n.Dir))
		n.Start()
		require.Eventually(t, func() bool { return head(t, n.HTTP, "/readyz") == 200 }, servertest.Patience, time.Millisecond)
		topic, ok := n.Broker.Topic("t")
		require.True(t, ok)
		p := topic.Partitions[0]
		require.Equal(t, server.Serving, p.State)
		require.EqualValues(t, records, p.End)
		require.EqualValues(t, 1, p.Incarnation)
	}
}

func head(t *testing.T, addr, path string) (status int) {
	r, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Head("http://" + addr + path)
	require.NoError(t, err)
	require.NoError(t, r.Body.Close())
	return r.StatusCode
}

func TestCreatingATopicKeepsTheNodeReady(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	_, err := n.Broker.CreateTopic(t.Context(), server.TopicConfig{Name: "t", Partitions: 8})
	require.NoError(t, err)
	for _, path := range []string{"/readyz", "/livez", "/metrics", "/v1/status"} {
		require.Equal(t, 200, head(t, n.HTTP, path), path)
	}
}
