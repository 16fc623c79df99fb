package play

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/linearizability/probe/internal/play/runner"
)

func TestWaitsOfAllReplaysShareOneReminder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		search := NewOutput(&config.Options{Log: &log, Login: adapter.Login{Password: "hunter2"}})
		for begin := time.Now(); time.Since(begin) < 15*time.Second; time.Sleep(time.Second) {
			for range 3 {
				(&Output{Owner: search}).Remind(time.Since(begin), runner.Limit{Duration: 3 * time.Minute, Origin: "the limit for a broker to start"}, errors.New("hunter2 is\nwrong"))
			}
		}
		require.Equal(t, `waiting for the broker: 10s of at most 3m0s (the limit for a broker to start); the last error: [secret] is\nwrong`+"\n", log.String())
	})
}
