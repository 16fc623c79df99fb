package iggy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
)

// applied is the state of a node with at most one message.
type applied struct {
	messages, bookmark string
}

func (a applied) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasSuffix(r.URL.Path, "/messages") && r.FormValue("kind") == "first":
		fmt.Fprintf(w, `{"messages":[%s]}`, a.messages)
	case strings.HasSuffix(r.URL.Path, "/consumer-offsets") && r.FormValue("consumer_id") == "2":
		fmt.Fprintf(w, `{"stored_offset":%s}`, a.bookmark)
	default:
		fmt.Fprint(w, "{}")
	}
}

func TestFlushedNeedsEveryNodeToHaveAppliedTheWrites(t *testing.T) {
	const message = `{"header":{"offset":0,"timestamp":1},"payload":"bTE="}`
	current := applied{message, "0"}
	for name, c := range map[string]struct {
		policy string
		last   applied
		want   bool
	}{
		"equal":               {replicated, current, true},
		"a message is late":   {replicated, applied{"", "0"}, false},
		"a bookmark is late":  {replicated, applied{message, "null"}, false},
		"journals are stored": {"", applied{"", "null"}, true},
	} {
		config := adapter.Config{Topic: "t", Login: adapter.Login{User: "u"}, Settings: adapter.Settings{durability.Name: c.policy}}
		for _, state := range []applied{current, current, c.last} {
			server := httptest.NewServer(state)
			t.Cleanup(server.Close)
			config.Addrs = append(config.Addrs, server.Listener.Addr().String())
		}
		b, err := open(config)
		require.NoError(t, err)
		flushed, err := b.(adapter.Flushing).Flushed(t.Context())
		require.NoError(t, err, name)
		require.Equal(t, c.want, flushed, name)
	}
}
