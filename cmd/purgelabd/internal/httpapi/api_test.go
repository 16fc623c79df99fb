package httpapi_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/httpapi"
	"purgelab/cmd/purgelabd/internal/servertest"
)

const partition = "/topics/t/partitions/0/"

// client talks to one node, and follows redirects.
type client struct {
	*testing.T
	addr string
}

type response struct {
	status int
	body   map[string]any
}

// start starts one node with the topic t, and waits until the topic is served.
func start(t *testing.T, topic string, args ...string) client {
	nodes := servertest.Start(t, servertest.Options{Args: func(int) []string { return args }})
	c := client{t, nodes.Nodes[0].HTTP}
	c.want("PUT /topics/t", topic, 201, `{"code":"ok","name":"t"}`)
	c.want("POST "+partition+"poll", ``, 200, `{"records":[]}`)
	return c
}

// try sends a request once. The route is a method and a path.
func (c client) try(route string, body io.Reader, change func(*http.Request)) response {
	c.Helper()
	method, path, _ := strings.Cut(route, " ")
	request, err := http.NewRequestWithContext(c.Context(), method, "http://"+c.addr+"/v1"+path, body)
	require.NoError(c, err)
	if request.Close = true; change != nil {
		change(request)
	}
	r, err := (&http.Client{Transport: &http.Transport{}}).Do(request)
	require.NoError(c, err)
	defer r.Body.Close()
	got := response{status: r.StatusCode}
	require.NoError(c, json.NewDecoder(r.Body).Decode(&got.body))
	return got
}

// want sends a request until it is not refused with 503, and checks the response.
func (c client) want(route, body string, status int, fields string) map[string]any {
	c.Helper()
	r := c.try(route, strings.NewReader(body), nil)
	for end := time.Now().Add(servertest.Patience); r.status == 503 && time.Now().Before(end); {
		time.Sleep(20 * time.Millisecond)
		r = c.try(route, strings.NewReader(body), nil)
	}
	c.check(r, status, fields)
	return r.body
}

// check requires a status, and the given fields among those of the response. The timestamps
// of records are removed first.
func (c client) check(r response, status int, fields string) {
	c.Helper()
	require.Equal(c, status, r.status, "%.300v", r.body)
	records, _ := r.body["records"].([]any)
	for _, record := range records {
		require.Positive(c, record.(map[string]any)["timestamp"])
		delete(record.(map[string]any), "timestamp")
	}
	var want map[string]any
	require.NoError(c, json.Unmarshal([]byte(fields), &want))
	for name, value := range want {
		require.Equal(c, value, r.body[name], "%s of %.300v", name, r.body)
	}
}

func (c client) op(name, body string, status int, fields string) map[string]any {
	c.Helper()
	return c.want("POST "+partition+name, body, status, fields)
}

// numbered returns the JSON fields session and sequence for the first request of a new session.
func numbered(registration map[string]any) string {
	return fmt.Sprintf(`"session":%.0f,"sequence":1`, registration["session"])
}

func TestContract(t *testing.T) {
	c := start(t, ``)
	c.op("append", `{"payloads":["a","",{"base64":"/1BMRQEB"}]}`, 200, `{"code":"ok","position":"i1:g0:0"}`)
	c.op("poll", `{"at":"i1:g0:1"}`, 200, `{"next":"i1:g0:+3","records":[{"offset":1,"position":"i1:g0:1","payload":""},{"offset":2,"position":"i1:g0:2","payload":{"base64":"/1BMRQEB"}}]}`)
	c.op("poll", `{"key":"group-1","auto_commit":true,"max":1}`, 200, `{"records":[{"offset":0,"position":"i1:g0:0","payload":"a"}]}`)
	c.op("get-bookmark", `{"key":"group-1"}`, 200, `{"found":true,"position":"i1:g0:0"}`)
	c.op("delete-bookmark", `{"key":"consumer-1"}`, 404, `{"code":"not-found","effect":"none"}`)
	c.op("store-bookmark", `{"key":"consumer-1","at":3}`, 409, `{"code":"invalid-offset","start":0,"end":3}`)
	c.op("store-bookmark", `{"key":"consumer-1","at":2}`, 200, `{}`)
	c.op("delete-records", `{"at":1}`, 200, `{"position":"i1:g0:+1"}`)
	c.op("poll", `{"at":0}`, 409, `{"code":"offset-out-of-range","start":1,"end":3}`)
	c.op("list-offsets", `{"which":"timestamp","timestamp":0}`, 200, `{"position":"i1:g0:+1"}`)
	c.op("list-offsets", `{"which":"latest"}`, 200, `{"position":"i1:g0:+3"}`)

	once := `{"payloads":["b"],` + numbered(c.op("register", ``, 200, `{}`)) + `}`
	c.op("append", once, 200, `{"position":"i1:g0:3"}`)
	c.op("purge", `{"expected":"i1:g0:3"}`, 409, `{"code":"mismatch","effect":"none","end":4}`)
	purge := `{"expected":"i1:g0:4",` + numbered(c.want("POST /register-purger", ``, 200, `{}`)) + `}`
	c.op("purge", purge, 200, `{"position":"i1:g2:0"}`)
	c.op("append", `{"payloads":["c"]}`, 200, `{"position":"i1:g2:0"}`)
	c.op("append", once, 200, `{"position":"i1:g0:3"}`)
	c.op("purge", purge, 200, `{"position":"i1:g2:0"}`)
	c.op("poll", ``, 200, `{"records":[{"offset":0,"position":"i1:g2:0","payload":"c"}]}`)
	c.op("get-bookmark", `{"key":"consumer-1"}`, 200, `{"found":false,"position":null}`)
	c.op("poll", `{"at":"i1:g0:0"}`, 409, `{"code":"stale-generation","position":"i1:g2:-1"}`)
	c.op("rebuild", ``, 400, `{"error":"invalid topic: a single node has no peer to rebuild from"}`)
	c.op("force-incarnation", `{"incarnation":1}`, 409, `{"code":"not-sealed","effect":"none"}`)
	c.op("seal", `{"incarnation":1}`, 200, `{}`)
	c.op("poll", `{"incarnation":2}`, 200, `{"position":"i2:g2:0","records":[{"offset":0,"position":"i2:g2:0","payload":"c"}]}`)
	c.op("purge", `{"incarnation":1}`, 409, `{"code":"stale-incarnation","end":1}`)
}

// While a node is missing, a partition that was stopped for recovery (sealed) resumes only when an
// operator forces it to.
func TestForceIncarnation(t *testing.T) {
	cluster := servertest.Start(t, servertest.Options{Nodes: 3})
	c := client{t, cluster.Nodes[0].HTTP}
	cluster.Nodes[2].Stop()
	c.want("PUT /topics/t", ``, 201, `{"code":"ok"}`)
	c.op("append", `{"payloads":["a"]}`, 200, `{"position":"i1:g0:0"}`)
	c.op("seal", `{"incarnation":1}`, 200, `{}`)
	force := func() response {
		return c.try("POST "+partition+"force-incarnation", strings.NewReader(`{"incarnation":1,"dry_run":true}`), nil)
	}
	r := force()
	for end := time.Now().Add(servertest.Patience); (r.status != 200 || len(r.body["discards"].([]any)) > 1) && time.Now().Before(end); r = force() {
		time.Sleep(20 * time.Millisecond) // until both replicas have reported
	}
	const discards = `"discards":[{"node":3,"reason":"it has not reported; its log may hold acknowledged writes that the others lack"}]`
	c.check(r, 200, `{"dry_run":true,"incarnation":2,`+discards+`}`)
	c.want("GET /leftovers", ``, 200, `{"leftovers":[]}`)
	c.op("force-incarnation", `{"incarnation":1}`, 200, `{"dry_run":null,"incarnation":2,`+discards+`}`)
	c.op("poll", `{"incarnation":2}`, 200, `{"records":[{"offset":0,"position":"i2:g0:0","payload":"a"}]}`)

	var left []any
	for end := time.Now().Add(servertest.Patience); len(left) == 0 && time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		left = c.want("GET /leftovers", ``, 200, `{}`)["leftovers"].([]any)
	}
	require.Len(t, left, 1)
	c.check(response{200, left[0].(map[string]any)}, 200, `{"name":"p0","reason":"forced","topic":"t","partition":0,"incarnation":1}`)
	c.want("DELETE /leftovers/..%2Fmeta", ``, 404, `{"code":"not-found","effect":"none"}`)
	c.want("DELETE /leftovers/p0", ``, 200, `{"code":"ok"}`)
	c.want("GET /leftovers", ``, 200, `{"leftovers":[]}`)
}

func TestTopics(t *testing.T) {
	c := start(t, `{"partitions":2,"design":"advance","bookmarks":"replicated"}`)
	c.want("GET /topics/t", ``, 200, `{"design":"advance","messages":"persisted","bookmarks":"replicated"}`)
	c.want("PUT /topics/t", ``, 409, `{"code":"topic-exists"}`)
	c.want("PUT /topics/..%2Fx", ``, 400, `{"code":"bad-request"}`)
	c.want("PUT /topics/__consumer_offsets", ``, 409, `{"code":"policy-violation"}`)
	c.want("POST /topics/t/partitions/2/purge", `{}`, 404, `{"code":"unknown-partition"}`)
	c.want("POST /topics/t/partitions/1/append", `{"payloads":["a"]}`, 200, `{}`)

	purge := `{` + numbered(c.want("POST /register-purger", ``, 200, `{}`)) + `}`
	c.want("POST /topics/t/purge", `{}`, 200, `{"partitions":[{"code":"ok","position":"i1:g0:+0"},{"code":"ok","position":"i1:g0:+1"}]}`)
	c.want("PUT /topics/ordered", `{"partitions":2}`, 201, `{"design":"ordered"}`)
	for _, position := range []string{"i1:g1:0", "i1:g1:1"} { // the retry purges nothing
		c.want("POST /topics/ordered/purge", purge, 200, `{"partitions":[{"code":"ok","position":"i1:g1:0"},{"code":"ok","position":"i1:g1:0"}]}`)
		c.want("POST /topics/ordered/partitions/1/append", `{"payloads":["a"]}`, 200, `{"position":"`+position+`"}`)
	}

	c.want("PUT /topics/kept", `{"compact_only":true}`, 201, `{}`)
	c.want("POST /topics/kept/purge", `{}`, 409, `{"code":"policy-violation","effect":"none"}`)
	require.Len(t, c.want("GET /topics", ``, 200, `{}`)["topics"], 3)
	c.want("DELETE /topics/t", ``, 200, `{"code":"ok"}`)
	c.want("GET /topics/t", ``, 404, `{"code":"unknown-partition"}`)
	c.want("POST /topics/t/purge", `{}`, 404, `{"code":"unknown-partition"}`)
	c.want("GET /status", ``, 200, `{"id":1,"ready":true}`)
}

func TestPollIsBoundedInBytes(t *testing.T) {
	c := start(t, ``)
	half := `"` + strings.Repeat("x", httpapi.MaxPollBytes/2) + `"`
	c.op("append", `{"payloads":[`+strings.Repeat(half+",", 4)+half+`]}`, 200, `{}`)
	c.op("poll", ``, 200, `{"next":"i1:g0:+2"}`)
	c.op("poll", `{"key":"group-1","auto_commit":true}`, 200, `{"next":"i1:g0:+2"}`)
	c.op("get-bookmark", `{"key":"group-1"}`, 200, `{"position":"i1:g0:1"}`)
}

func TestClusterRedirectsAndTellsUnknownOutcomes(t *testing.T) {
	cluster := servertest.Start(t, servertest.Options{Nodes: 3})
	client{t, cluster.Nodes[0].HTTP}.want("PUT /topics/t", ``, 201, `{}`)
	for i, n := range cluster.Nodes {
		client{t, n.HTTP}.op("append", `{"payloads":["a"]}`, 200, fmt.Sprintf(`{"position":"i1:g0:%d"}`, i))
	}

	for _, n := range cluster.Nodes {
		n.Stop()
	}
	alone := cluster.Nodes[0]
	alone.Args = append(alone.Args, "--request-timeout", "1s")
	alone.Start()
	c := client{t, alone.HTTP}
	c.want("GET /status", ``, 200, `{"ready":false}`)
	c.check(c.try("POST "+partition+"append", strings.NewReader(`{"payloads":["b"]}`), nil), 503, `{"effect":"none"}`)
	c.check(c.try("POST /register-purger", nil, nil), 504, `{"code":"no-answer","effect":"unknown"}`)
}
