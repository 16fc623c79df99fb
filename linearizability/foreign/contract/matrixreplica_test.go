package contract

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/operation"
)

// plainReplica is a correct partition of purgelab's own, with sessions and incarnations. It is a value, like plainBroker.
type plainReplica struct {
	// restarts counts the new incarnations, and sessions the open sessions, whose IDs begin at 1.
	restarts, sessions, end int
	// known are the sessions of which a client has learned. No client can use another.
	known []int
	sent  int
}

func (r *plainReplica) position(offset int) string {
	return fmt.Sprintf("i%d:g0:%d", r.restarts+1, offset)
}

func (r *plainReplica) register() (reply string) {
	r.sessions++
	return fmt.Sprint(" session=", r.sessions)
}

func (r *plainReplica) newIncarnation() (reply string) {
	agreed := r.position(r.end)
	r.restarts++
	return fmt.Sprintf(" position=%s agreed=%s start=0 end=%d", r.position(-1), agreed, r.end)
}

// learn notes the session in a row that a client has seen.
func (r *plainReplica) learn(row string) {
	var session int
	if _, err := fmt.Sscanf(row, "register session=%d", &session); err == nil {
		r.known = append(slices.Clip(r.known), session)
	}
}

// append returns the row of an append to the current incarnation, in a session unless that is 0.
func (r *plainReplica) append(session int) string {
	r.sent++
	row := fmt.Sprintf("append payloads=m%d incarnation=%d", r.sent, r.restarts+1)
	if session > 0 {
		row += fmt.Sprintf(" session=%d sequence=%d", session, r.sent)
	}
	if session > r.sessions {
		return row + " code=session-expired"
	}
	r.end++
	return row + " position=" + r.position(r.end-1)
}

func (r *plainReplica) prepare() []string {
	return []string{r.append(0), "poll strategy=first max=1 incarnation=1 records=i1:g0:0=m1"}
}

func (r *plainReplica) writeLater() []string {
	row := "register" + r.register()
	r.learn(row)
	return []string{row, r.append(0)}
}

// observe shows the incarnation, the end of the log, and which of the known sessions are open.
func (r *plainReplica) observe() []string {
	rows := []string{r.append(0)}
	for _, session := range r.known {
		rows = append(rows, r.append(session))
	}
	return rows
}

var needsJSON = regexp.MustCompile(`on_wire|incarnation|register`)

// loadCell loads a script as JSON Lines if a table cannot express it.
func loadCell(t *testing.T, script string) *History {
	if !needsJSON.MatchString(script) {
		return loadScript(t, script)
	}
	var lines strings.Builder
	out := json.NewEncoder(&lines)
	for n, row := range strings.Split(script, "\n") {
		words := strings.Fields(row)
		event := func(process any, kind string, value any, time int) {
			require.NoError(t, out.Encode(map[string]any{"process": process, "type": kind, "f": words[0], "value": value, "time": time}))
		}
		request, reply, outcome := map[string]any{}, map[string]any{}, "ok"
		for _, word := range words[1:] {
			switch name, text, _ := strings.Cut(word, "="); {
			case name == "outcome":
				outcome = text
			case words[0] == operation.Register, slices.Contains([]string{"position", "records", "found", "code", "start", "end", "agreed"}, name):
				reply[name] = jsonValue(name, text)
			default:
				request[name] = jsonValue(name, text)
			}
		}
		if request["process"] == "nemesis" {
			event("nemesis", "info", nil, 10*n+10)
			continue
		}
		event(n, "invoke", request, 10*n+10)
		event(n, outcome, reply, 10*n+15)
	}
	h, err := LoadStream("script", strings.NewReader(lines.String()))
	require.NoError(t, err, script)
	return h
}

func jsonValue(name, text string) any {
	switch {
	case name == "payloads":
		return strings.Split(text, ";")
	case name == "records":
		records := []map[string]any{}
		for _, record := range strings.FieldsFunc(text, func(r rune) bool { return r == ';' }) {
			if at, payload, placed := strings.Cut(record, "="); placed {
				records = append(records, map[string]any{"at": jsonValue("at", at), "p": payload})
			} else {
				records = append(records, map[string]any{"p": record})
			}
		}
		return records
	case json.Valid([]byte(text)):
		return json.RawMessage(text)
	}
	return text
}
