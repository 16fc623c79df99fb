package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/httpapi"
	"purgelab/cmd/purgelabd/internal/servertest"
)

const (
	refused    = `{"code":"bad-request","effect":"none"}`
	overloaded = `{"code":"transient","effect":"none"}`
	purgeHead  = "POST /v1" + partition + "purge HTTP/1.1\r\nHost: localhost\r\n"
)

// send writes text on a new connection, which stays open.
func (c client) send(text string) *net.TCPConn {
	conn, err := net.Dial("tcp", c.addr)
	require.NoError(c, err)
	c.Cleanup(func() { conn.Close() })
	require.NoError(c, conn.SetDeadline(time.Now().Add(servertest.Patience)))
	_, err = io.WriteString(conn, text)
	require.NoError(c, err)
	return conn.(*net.TCPConn)
}

func (c client) statusOf(conn net.Conn) int {
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	require.NoError(c, err)
	return r.StatusCode
}

func (c client) awaitMemory(ok func(bytes float64) bool) {
	for end := time.Now().Add(servertest.Patience); !ok(c.want("GET /status", ``, 200, `{}`)["request_memory"].(float64)); {
		require.True(c, time.Now().Before(end))
		time.Sleep(10 * time.Millisecond)
	}
}

func TestRefusedPurgesHaveNoEffect(t *testing.T) {
	c := start(t, ``, "--advertise-http", "logs.invalid:80")
	c.op("append", `{"payloads":["a"]}`, 200, `{}`)
	purge := "POST " + partition + "purge"
	braces := func() io.Reader { return strings.NewReader(`{}`) }
	header := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	host := func(name string) func(*http.Request) { return func(r *http.Request) { r.Host = name } }

	// These are the headers that a browser sends for a page.
	c.check(c.try(purge, braces(), header("Origin", "https://page.invalid")), 403, refused)
	c.check(c.try(purge, braces(), header("Origin", "null")), 403, refused)
	c.check(c.try(purge, braces(), header("Sec-Fetch-Site", "same-site")), 403, refused)
	c.check(c.try(purge, braces(), host("page.invalid:9480")), 403, refused)
	c.check(c.try("GET /topics", nil, host("localhost.invalid")), 403, refused)
	for _, name := range []string{"localhost:1", "[::1]:1", "127.0.0.1", "Logs.invalid"} {
		c.check(c.try("GET /status", nil, host(name)), 200, `{}`)
	}

	c.want("POST /topics/t/purge", ``, 400, refused)
	c.want("POST /topics//t/purge", `{}`, 404, refused)
	c.want("GET "+partition+"purge", ``, 405, refused)
	c.want(purge+"?expected=i1:g0:0", `{}`, 400, refused)
	c.want(purge+"/", ``, 404, refused)
	c.want("POST /topics/t/purge", `{"expected":"i1:g0:0"}`, 400, refused)
	c.want("DELETE /topics/t", `{"partition":1}`, 400, refused)
	c.want("POST /topics/t/partitions/-0/purge", `{}`, 400, refused)
	c.op("new-incarnation", ``, 404, refused)

	// Each of these bodies would be a valid purge if its end were taken for granted.
	for _, rest := range []string{"Content-Length: 30\r\n\r\n{}", "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n"} {
		conn := c.send(purgeHead + rest)
		require.NoError(t, conn.CloseWrite())
		require.Equal(t, 400, c.statusOf(conn))
	}
	require.Equal(t, 413, c.statusOf(c.send(purgeHead+fmt.Sprintf("Content-Length: %d\r\n\r\n", httpapi.MaxBodyBytes+1))))
	require.Equal(t, 431, c.statusOf(c.send(purgeHead+"X: "+strings.Repeat("x", 20<<10)+"\r\n\r\n")))
	require.Equal(t, 400, c.statusOf(c.send("\x00\x01 not HTTP\r\n\r\n")))
	chunked := func(body string) io.Reader { return io.MultiReader(strings.NewReader(body)) }
	c.check(c.try(purge, chunked("{}"+strings.Repeat(" ", httpapi.MaxBodyBytes-1)), nil), 413, refused)

	c.check(c.try("POST "+partition+"poll", chunked(`{"at":0}`), nil), 200, `{"records":[{"offset":0,"position":"i1:g0:0","payload":"a"}]}`)
	c.awaitMemory(func(n float64) bool { return n == 0 })
}

func TestSlowRequestsAreCutOff(t *testing.T) {
	node := servertest.Start(t, servertest.Options{Args: func(int) []string { return []string{"--request-timeout", "100ms"} }}).Nodes[0]
	c := client{t, node.HTTP}
	for _, conn := range []net.Conn{c.send(""), c.send(purgeHead), c.send(purgeHead + "Content-Length: 30\r\n\r\n{")} {
		_, err := io.ReadAll(conn)
		require.NoError(t, err, "the server must close the connection")
	}
}

func appendOf(size int) string { return `{"payloads":["` + strings.Repeat("x", size) + `"]}` }

func TestMemoryOverloadIsRetriable(t *testing.T) {
	c := start(t, ``, "--request-memory", "2", "--request-timeout", "1m")
	c.op("append", appendOf(1<<20+1), 413, refused)

	// The server reserves memory for the bytes that arrive, not for those announced.
	first := c.send(purgeHead + fmt.Sprintf("Content-Length: %d\r\n\r\n", 1<<20))
	c.op("append", appendOf(600<<10), 200, `{}`)
	_, err := first.Write(make([]byte, 600<<10))
	require.NoError(t, err)
	c.awaitMemory(func(n float64) bool { return n >= 600<<10 })

	// Two such uploads do not fit. The second is refused, unless the first has stalled by then.
	second := c.send(purgeHead + fmt.Sprintf("Content-Length: %d\r\n\r\n", 1<<20))
	go second.Write(make([]byte, 600<<10))
	answers := make(chan *http.Response, 2)
	for _, conn := range []net.Conn{first, second} {
		go func() {
			r, _ := http.ReadResponse(bufio.NewReader(conn), nil)
			answers <- r
		}()
	}
	r := <-answers
	require.NotNil(t, r)
	got := response{status: r.StatusCode}
	require.NoError(t, json.NewDecoder(r.Body).Decode(&got.body))
	c.check(got, 503, overloaded)
	first.Close()
	second.Close()
	c.op("append", appendOf(600<<10), 200, `{"position":"i1:g0:1"}`)
}

func TestStalledUploadsDoNotStarveOthers(t *testing.T) {
	const sent = 1<<20 + 1000
	for name, head := range map[string]string{
		"with a length": fmt.Sprintf("Content-Length: %d\r\n\r\n", 4<<20),
		"chunked":       fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", 4<<20),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t, ``, "--request-memory", "8", "--request-timeout", "1h")
			var stalled []net.Conn
			for i := range 3 {
				stalled = append(stalled, c.send(purgeHead+head+strings.Repeat(" ", sent)))
				c.awaitMemory(func(n float64) bool { return int(n) >= (i+1)*sent })
			}
			require.Less(t, c.want("GET /status", ``, 200, `{}`)["request_memory"], 3.0*(sent+64<<10), "a client holds what it has sent")

			for _, r := range [][2]string{{"append", appendOf(2000)}, {"poll", ``}, {"purge", `{}`}} {
				c.check(c.try("POST "+partition+r[0], strings.NewReader(r[1]), nil), 200, `{}`)
			}
			time.Sleep(time.Second) // the uploads have stalled by then
			c.op("append", appendOf(3<<20), 200, `{}`)
			require.Equal(t, 503, c.statusOf(stalled[0]))
		})
	}
}

func limitedTo(t *testing.T, connections string) client {
	args := []string{"--max-connections", connections, "--request-timeout", "1h"}
	return client{t, servertest.Start(t, servertest.Options{Args: func(int) []string { return args }}).Nodes[0].HTTP}
}

const statusRequest = "GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n"

func TestTooManyConnectionsAreRefused(t *testing.T) {
	c := limitedTo(t, "1")
	// A second connection is served only if the first has been silent for a second.
	for {
		began := time.Now()
		first := c.send(statusRequest)
		served := c.statusOf(first) == 200
		r := c.try("GET /status", nil, nil)
		first.Close()
		if served && time.Since(began) < time.Second {
			c.check(r, 503, overloaded)
			break
		}
	}
	c.want("GET /status", ``, 200, `{}`)
}

func TestStalledConnectionsDoNotLockOthersOut(t *testing.T) {
	for name, sent := range map[string]string{
		"before a request": "",
		"in the headers":   purgeHead,
		"in a small body":  purgeHead + "Content-Length: 30\r\n\r\n{",
		"in a large body":  purgeHead + "Content-Length: 30000\r\n\r\n{",
		"after a request":  statusRequest,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := limitedTo(t, "2")
			c.send(sent)
			c.send(sent)
			c.want("GET /status", ``, 200, `{}`)
		})
	}
}

func TestConnectionThatWaitsForTheNodeIsNotReplaced(t *testing.T) {
	t.Parallel()
	args := []string{"--max-connections", "1", "--request-timeout", "3s"}
	alone := servertest.New(t, servertest.Options{Nodes: 3, Args: func(int) []string { return args }}).Nodes[0]
	alone.Start()
	c := client{t, alone.HTTP}
	waiting := c.send("POST /v1/register-purger HTTP/1.1\r\nHost: localhost\r\n\r\n")
	time.Sleep(2 * time.Second)
	c.try("GET /status", nil, nil)
	require.Equal(t, 504, c.statusOf(waiting))
}
