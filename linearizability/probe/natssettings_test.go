package probe

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

// Each script passes on the built-in server, and its history shows that the setting took effect.
func TestNATSSettingsInScripts(t *testing.T) {
	for name, c := range map[string]struct{ script, recorded string }{
		"gauges": {
			"append m1 m2 m3\ncatch-up\npoll key=consumer-3 max=2 strategy=next\ndelete-message at=m2",
			`"count":1,"ack_floor":0,"unacked_count":1,"redelivered_count":0`,
		},
		"time of a removed message": {
			"append m1 m2 m3\npoll strategy=timestamp timestamp=m1+1 max=1\ndelete-message at=m2\npoll strategy=timestamp timestamp=m2 max=1",
			`"hole_count":1`,
		},
		"window": {
			"set max-ack-pending=1\nappend m1 m2 m3\ncatch-up\npoll key=consumer-1 max=9 strategy=next\npurge at=m2",
			`"records":[{"p":"m1","at":1}]`,
		},
		"lowered limit": {"set keep=limit\nappend m1 m2 m3\npurge keep=1\nappend m4 m5", `"type":"ok","f":"purge","time"`},
		"lifetime":      {"set message-ttl-s=1\nwithout poll-next new-consumers\nappend m1 m2\npurge keep=1", `"age":"1000000"`},
		"rewritten block": {
			"set encryption=aes\nset blocks=medium\nset payload-bytes=900000\nwithout poll-next\nappend m1 m2 m3\npurge at=m3\nrestart all",
			`{"p":"m3",`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := Defaults("nats")
			o.Out, o.Replay = t.TempDir(), workload(t, c.script)
			r := mustRun(t, o)
			require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
			require.Contains(t, string(readFile(t, filepath.Join(o.Out, "history.jsonl"))), c.recorded)
		})
	}
}

func TestScriptCreatesNoConsumerWhileAMessageMayExpire(t *testing.T) {
	for age, creates := range map[string]bool{"30000": false, "3600000": true} {
		o := Defaults("nats")
		o.Out, o.Replay = t.TempDir(), workload(t, "set max-age-ms="+age+"\nappend m1 m2\npurge keep=1")
		r := mustRun(t, o)
		require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
		require.Equal(t, creates, strings.Contains(string(readFile(t, filepath.Join(o.Out, "history.jsonl"))), `"key":"new"`), age)
	}
}

// The memory store lacks the race nats-seek-not-stored.
func TestNATSConsumerSeeksBothWays(t *testing.T) {
	const poll = "poll key=consumer-1 max=1 strategy=next\n"
	o := Defaults("nats")
	o.Out = t.TempDir()
	o.Replay = workload(t, "set storage=memory\nset consumers=changing\nappend m1 m2 m3\ncatch-up\n"+
		poll+"seek-consumer at=m3 key=consumer-1\n"+poll+"seek-consumer at=m1 key=consumer-1\n"+poll)
	r := mustRun(t, o)
	require.Equal(t, verdict.Pass, r.Verdict, r.Reason)
}
