package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"purgelab/cmd/purgelabd/internal/httpapi"
	"purgelab/cmd/purgelabd/internal/servertest"
)

// register opens a session of the partition, and returns a function that adds it to the fields of a request.
func (c client) register() func(sequence int, fields string) string {
	session := c.want("POST "+partition+"register", ``, 200, `{}`)["session"].(float64)
	return func(sequence int, fields string) string {
		return strings.Replace(fmt.Sprintf(`{"session":%.0f,"sequence":%d,%s}`, session, sequence, fields), ",}", "}", 1)
	}
}

// Every request of a partition's session is sent with the sequence number of every other.
func TestRetryThatDiffersIsRefused(t *testing.T) {
	c := start(t, `{"design":"advance"}`)
	numbered := c.register()
	requests := [][2]string{
		{"append", `"payloads":["a","b"]`}, {"append", `"payloads":["a","c"]`},
		{"poll", `"key":"consumer-1","auto_commit":true`}, {"poll", `"key":"consumer-2","auto_commit":true`},
		{"poll", `"key":"consumer-1","auto_commit":true,"max":1`}, {"poll", `"key":"consumer-1","auto_commit":true,"at":1`},
		{"store-bookmark", `"key":"consumer-1","at":0`}, {"store-bookmark", `"key":"consumer-1","at":1`}, {"store-bookmark", `"key":"group-1","at":1`},
		{"delete-bookmark", `"key":"consumer-1"`}, {"delete-bookmark", `"key":"group-1"`},
		{"delete-records", `"at":1`}, {"delete-records", `"at":-1`}, {"delete-records", `"at":1,"expected":"i1:g0:4"`},
		{"purge", ``}, {"purge", `"expected":"i1:g0:4"`},
	}
	for i, original := range requests {
		c.want("POST "+partition+original[0], numbered(i+1, original[1]), 200, `{}`)
		for j, other := range requests {
			if j != i {
				c.want("POST "+partition+other[0], numbered(i+1, other[1]), 409, `{"code":"stale-sequence","effect":"none"}`)
			}
		}
		c.want("POST "+partition+original[0], numbered(i+1, original[1]), 200, `{}`)
	}
}

// The server lowers the limit of a large poll, and may put the time into an append. Both differ between attempts.
func TestRetryThatTheServerRewritesIsAnswered(t *testing.T) {
	n := servertest.Start(t, servertest.Options{}).Nodes[0]
	c := client{t, n.HTTP}
	c.want("PUT /topics/t", `{"design":"advance"}`, 201, `{}`)
	numbered := c.register()
	c.want("POST "+partition+"append", `{"payloads":["`+strings.Repeat("a", httpapi.MaxPollBytes)+`","b"]}`, 200, `{}`)
	for range 2 {
		c.want("POST "+partition+"poll", numbered(1, `"key":"consumer-1","auto_commit":true`), 200, `{"next":"i1:g0:+1"}`)
	}
	require.NoError(t, kafkaClient(t, n.Kafka).ProduceSync(t.Context(), &kgo.Record{Timestamp: time.Now().Add(50 * time.Minute)}).FirstErr())
	for range 2 {
		c.want("POST "+partition+"append", numbered(2, `"payloads":["c"]`), 200, `{"position":"i1:g0:3"}`)
		time.Sleep(2 * time.Millisecond)
	}
	c.want("POST "+partition+"append", numbered(2, `"payloads":["d"]`), 409, `{"code":"stale-sequence"}`)
}
