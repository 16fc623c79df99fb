package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
)

func TestNothingOfADeletedTopicWorksInItsSuccessor(t *testing.T) {
	for _, design := range []string{"ordered", "advance", "reset-record"} {
		t.Run(design, func(t *testing.T) {
			t.Parallel()
			node := servertest.Start(t, servertest.Options{}).Nodes[0]
			c, topic := client{t, node.HTTP}, `{"design":"`+design+`"}`
			c.want("PUT /topics/t", topic, 201, `{}`)
			old := numbered(c.op("register", ``, 200, `{}`))
			c.op("append", `{"payloads":["old"],`+old+`}`, 200, `{"position":"i1:g0:0"}`)
			c.op("store-bookmark", `{"key":"group-1","at":"i1:g0:0"}`, 200, `{}`)
			purger := `{` + numbered(c.want("POST /register-purger", ``, 200, `{}`)) + `}`
			deletion := `{` + numbered(c.want("POST /register-purger", ``, 200, `{}`)) + `}`
			c.want("DELETE /topics/t", deletion, 200, `{"code":"ok"}`)
			c.want("DELETE /topics/t", deletion, 200, `{"code":"ok"}`)

			c.want("PUT /topics/t", topic, 201, `{}`)
			fresh := numbered(c.op("register", ``, 200, `{}`))
			require.NotEqual(t, old, fresh)
			c.op("append", `{"payloads":["a","b"],`+fresh+`}`, 200, `{"position":"i2:g0:0"}`)
			for range 2 { // before and after a restart
				const expired, stale = `{"code":"session-expired","effect":"none"}`, `{"code":"stale-incarnation","effect":"none"}`
				c.op("append", `{"payloads":["lost"],`+old+`}`, 409, expired)
				c.op("append", `{"payloads":["delayed"],"incarnation":1}`, 409, stale)
				c.op("poll", `{"at":"i1:g0:1"}`, 409, stale)
				c.op("store-bookmark", `{"key":"group-1","at":"i1:g0:0"}`, 409, stale)
				c.op("delete-records", `{"at":"i1:g0:1"}`, 409, stale)
				c.op("purge", `{"incarnation":1}`, 409, stale)
				c.op("purge", purger, 409, expired)
				c.want("POST /topics/t/purge", purger, 409, expired)
				c.want("DELETE /topics/t", deletion, 409, expired)
				c.op("get-bookmark", `{"key":"group-1"}`, 200, `{"found":false}`)
				c.op("append", `{"payloads":["a","b"],`+fresh+`}`, 200, `{"position":"i2:g0:0"}`)
				c.op("poll", ``, 200, `{"records":[{"offset":0,"position":"i2:g0:0","payload":"a"},{"offset":1,"position":"i2:g0:1","payload":"b"}]}`)
				node.Stop()
				node.Start()
			}
			c.want("POST /topics/t/purge", `{}`, 200, `{"code":"ok"}`)
			c.want("DELETE /topics/t", ``, 200, `{"code":"ok"}`)
		})
	}
}

func TestRetriedPurgeOfAnAdvanceTopicKeepsFreshMessages(t *testing.T) {
	cluster := servertest.Start(t, servertest.Options{Nodes: 3})
	c := client{t, cluster.Nodes[0].HTTP}
	c.want("PUT /topics/t", `{"design":"advance","partitions":2}`, 201, `{}`)
	c.op("append", `{"payloads":["old"],`+numbered(c.op("register", ``, 200, `{}`))+`}`, 200, `{}`)
	session := c.want("POST /register-purger", ``, 200, `{}`)["session"]
	purge := func(sequence int) string { return fmt.Sprintf(`{"session":%.0f,"sequence":%d}`, session, sequence) }
	for i, n := range cluster.Nodes {
		client{t, n.HTTP}.want("POST /topics/t/purge", purge(1), 200, `{"partitions":[{"code":"ok","position":"i1:g0:+1"},{"code":"ok","position":"i1:g0:+0"}]}`)
		c.op("list-offsets", `{"which":"earliest"}`, 200, `{"position":"i1:g0:+1"}`)
		c.op("append", `{"payloads":["fresh"]}`, 200, fmt.Sprintf(`{"position":"i1:g0:%d"}`, i+1))
	}
	c.want("DELETE /topics/t", purge(1), 409, `{"code":"stale-sequence"}`)
	c.want("POST /topics/t/purge", purge(2), 200, `{"partitions":[{"code":"ok","position":"i1:g0:+4"},{"code":"ok","position":"i1:g0:+0"}]}`)
	c.want("POST /topics/t/purge", purge(1), 409, `{"code":"stale-sequence","effect":"none"}`)
}

func TestNodeWithoutAMajorityDeniesNoTopic(t *testing.T) {
	cluster := servertest.Start(t, servertest.Options{Nodes: 3})
	alone := cluster.Nodes[2]
	alone.Stop()
	client{t, cluster.Nodes[0].HTTP}.want("PUT /topics/t", ``, 201, `{}`)
	cluster.Nodes[0].Stop()
	cluster.Nodes[1].Stop()
	alone.Args = append(alone.Args, "--request-timeout", "200ms")
	alone.Start()
	c := client{t, alone.HTTP}
	c.want("GET /status", ``, 200, `{"caught_up":false}`)
	for route, body := range map[string]string{
		"GET /topics": ``, "GET /topics/t": ``, "DELETE /topics/t": ``, "POST /topics/t/purge": `{}`,
		"POST " + partition + "poll": ``, "POST " + partition + "purge": `{}`,
		"POST " + partition + "seal": `{"incarnation":1}`, "POST " + partition + "force-incarnation": `{"incarnation":1}`,
	} {
		c.check(c.try(route, strings.NewReader(body), nil), 503, `{"code":"not-ready","effect":"none"}`)
	}
}
