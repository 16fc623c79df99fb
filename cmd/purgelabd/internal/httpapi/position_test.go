package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// requestsWithAt are the operations that take the field at, each with a format of its body.
var requestsWithAt = [][2]string{
	{"poll", `{"at":%s}`},
	{"poll", `{"at":%s,"key":"consumer-1","auto_commit":true}`},
	{"store-bookmark", `{"key":"consumer-1","at":%s}`},
	{"delete-records", `{"at":%s}`},
	{"delete-records", `{"at":%s,"incarnation":CURRENT}`},
}

func TestNothingFromAnOldReplyAffectsNewMessages(t *testing.T) {
	purge := func(c client, _ string) { c.op("purge", `{}`, 200, `{}`) }
	recreate := func(c client, topic string) {
		c.want("DELETE /topics/t", ``, 200, `{}`)
		c.want("PUT /topics/t", topic, 201, `{}`)
	}
	for _, test := range []struct {
		design, code string
		incarnation  int
		restart      func(c client, topic string)
	}{
		{"ordered", "stale-generation", 1, purge},
		{"reset-record", "stale-generation", 1, purge},
		{"ordered", "stale-incarnation", 2, recreate},
		{"advance", "stale-incarnation", 2, recreate},
	} {
		t.Run(test.design+"/"+test.code, func(t *testing.T) {
			t.Parallel()
			topic := `{"design":"` + test.design + `"}`
			c := start(t, topic)
			c.op("append", `{"payloads":["a","b","c"]}`, 200, `{}`)
			old := lastRecord(c.op("poll", ``, 200, `{}`))
			test.restart(c, topic)
			c.op("append", `{"payloads":["n0","n1","n2","n3"]}`, 200, `{}`)

			refused := `{"code":"` + test.code + `","effect":"none"}`
			for _, r := range requestsWithAt {
				format := strings.Replace(r[1], "CURRENT", fmt.Sprint(test.incarnation), 1)
				c.op(r[0], fmt.Sprintf(format, fmt.Sprintf("%q", old["position"])), 409, refused)
				refusal := c.op(r[0], fmt.Sprintf(format, fmt.Sprint(old["offset"])), 409, refused)
				require.Contains(t, refusal["error"], "send a position")
				c.op("delete-records", fmt.Sprintf(`{"at":%q}`, refusal["position"]), 400, `{"effect":"none"}`)
			}
			fresh := c.op("poll", `{"key":"consumer-1"}`, 200, `{}`)
			require.Len(t, fresh["records"], 4)

			c.op("store-bookmark", fmt.Sprintf(`{"key":"consumer-1","at":%q}`, lastRecord(fresh)["position"]), 200, `{}`)
			c.op("poll", `{"key":"consumer-1"}`, 200, `{"records":[]}`)
			c.op("delete-records", `{"at":-1}`, 200, fmt.Sprintf(`{"position":%q}`, fresh["next"]))
		})
	}
}

func TestPlainOffsetsWorkWhileNoOtherMessageHasHadThem(t *testing.T) {
	c := start(t, `{"design":"advance"}`)
	c.op("append", `{"payloads":["a","b"]}`, 200, `{}`)
	c.op("purge", `{}`, 200, `{}`)
	c.op("append", `{"payloads":["c"]}`, 200, `{}`)
	c.op("store-bookmark", `{"key":"consumer-1","at":2}`, 200, `{}`)

	c.op("seal", `{"incarnation":1}`, 200, `{}`)
	c.op("append", `{"payloads":["d"],"incarnation":2}`, 200, `{"position":"i2:g0:3"}`)
	c.op("poll", `{"at":2}`, 200, `{"position":"i2:g0:2"}`)
	c.op("poll", `{"at":3}`, 409, `{"code":"stale-incarnation"}`) // a lost message may have had this offset
}

func lastRecord(poll map[string]any) map[string]any {
	records := poll["records"].([]any)
	return records[len(records)-1].(map[string]any)
}
