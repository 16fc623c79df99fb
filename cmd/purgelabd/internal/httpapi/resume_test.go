package httpapi_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// A token is the value of a reply's field, in JSON, with what its receiver knows about the log.
type token struct {
	field, value string
	// at is the offset at which a poll starts, and the first that delete-records keeps. unread is the first
	// offset that a bookmark leaves to read, which is one more only if the field names a message.
	at, unread int
}

// collectTokens fills the topic with the offsets 0 to 7, deletes the first two, and returns every position
// that the replies have offered on the way.
func collectTokens(c client, design string) (tokens []token) {
	note := func(field string, value any, at, unread int) {
		text, err := json.Marshal(value)
		require.NoError(c, err)
		tokens = append(tokens, token{field, string(text), at, unread})
	}
	place := func(field string, value any, at int) { note(field, value, at, at) }
	message := func(field string, value any, at int) { note(field, value, at, at+1) }

	c.op("append", `{"payloads":["0","1"]}`, 200, `{}`)
	if design == "advance" {
		place("purge", c.op("purge", `{}`, 200, `{}`)["position"], 2)
		place("topic's purge", c.want("POST /topics/t/purge", `{}`, 200, `{}`)["partitions"].([]any)[0].(map[string]any)["position"], 2)
	}
	place("delete-records", c.op("delete-records", `{"at":2}`, 200, `{}`)["position"], 2)
	message("append", c.op("append", `{"payloads":["2","3","4"]}`, 200, `{}`)["position"], 2)
	for _, body := range []string{`{"max":2}`, `{"max":2,"key":"group-1","auto_commit":true}`} {
		poll := c.op("poll", body, 200, `{}`)
		place("next", poll["next"], 4)
		message("poll", poll["position"], 2)
		message("record's position", lastRecord(poll)["position"], 3)
		message("record's offset", lastRecord(poll)["offset"], 3)
	}
	message("get-bookmark", c.op("get-bookmark", `{"key":"group-1"}`, 200, `{}`)["position"], 3)
	empty := c.op("poll", `{"at":5}`, 200, `{"records":[]}`)
	place("empty poll", empty["position"], 5)
	place("next of an empty poll", empty["next"], 5)
	place("earliest", c.op("list-offsets", `{"which":"earliest"}`, 200, `{}`)["position"], 2)
	place("latest", c.op("list-offsets", `{"which":"latest"}`, 200, `{}`)["position"], 5)
	place("timestamp", c.op("list-offsets", `{"which":"timestamp","timestamp":0}`, 200, `{}`)["position"], 2)
	c.op("append", `{"payloads":["5","6","7"]}`, 200, `{}`)
	return tokens
}

func (c client) firstPolled(body string) int {
	return int(c.op("poll", body, 200, `{}`)["records"].([]any)[0].(map[string]any)["offset"].(float64))
}

func TestEveryPositionIsSafeInEveryRequest(t *testing.T) {
	for _, design := range []string{"ordered", "advance"} {
		t.Run(design, func(t *testing.T) {
			c := start(t, `{"design":"`+design+`"}`)
			tokens := collectTokens(c, design)
			for _, x := range tokens {
				require.Equal(t, x.at, c.firstPolled(`{"at":`+x.value+`}`), x.field)
				require.Equal(t, x.at, c.firstPolled(`{"key":"group-2","auto_commit":true,"at":`+x.value+`}`), x.field)
				c.op("store-bookmark", `{"key":"consumer-1","at":`+x.value+`}`, 200, `{}`)
				require.Equal(t, x.unread, c.firstPolled(`{"key":"consumer-1","reset":"error"}`), x.field)
				if x.value[0] == '"' { // the log has grown since each
					c.op("purge", `{"expected":`+x.value+`}`, 409, `{"code":"mismatch"}`)
					c.op("delete-records", `{"at":-1,"expected":`+x.value+`}`, 409, `{"code":"mismatch"}`)
				}
			}
			for cutoff := 2; cutoff <= 5; cutoff++ { // the start only rises
				for _, x := range tokens {
					if x.at == cutoff {
						c.op("delete-records", `{"at":`+x.value+`}`, 200, `{}`)
						require.Equal(t, x.at, c.firstPolled(``), x.field)
					}
				}
			}
			c.op("purge", fmt.Sprintf(`{"expected":%q}`, c.op("poll", ``, 200, `{}`)["next"]), 200, `{}`)
		})
	}
}

func TestPlacesOfAnEmptyOrPurgedLog(t *testing.T) {
	c := start(t, ``)
	bookmark := func(at any) string { return fmt.Sprintf(`{"key":"consumer-1","at":%q}`, at) }
	first := c.op("poll", ``, 200, `{}`)["next"]
	c.op("append", `{"payloads":["a","b"]}`, 200, `{}`)
	require.Contains(t, c.op("store-bookmark", bookmark(first), 409, `{"code":"invalid-offset"}`)["error"], "delete-bookmark")

	old := c.op("poll", ``, 200, `{}`)["next"]
	c.op("purge", `{}`, 200, `{}`)
	c.op("append", `{"payloads":["c","d","e"]}`, 200, `{}`)
	bounds := c.op("store-bookmark", bookmark(old), 409, `{"code":"stale-generation"}`)["position"]
	c.op("store-bookmark", bookmark(bounds), 409, `{"code":"invalid-offset"}`)
	c.op("poll", fmt.Sprintf(`{"at":%q}`, bounds), 409, `{"code":"offset-out-of-range"}`)
	c.op("delete-records", fmt.Sprintf(`{"at":%q}`, old), 409, `{"code":"stale-generation"}`)
	require.Zero(t, c.firstPolled(`{"key":"consumer-1"}`))
}
