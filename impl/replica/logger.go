package replica

import (
	"fmt"

	"github.com/hashicorp/go-hclog"
)

// logger logs the problems of a replica, and remembers the last ones.
type logger struct {
	cfg *Config
	out *outbox // for the time

	last       error // the last error that did not stop the replica
	lastMsg    string
	retried    error // the last error of work that is tried again
	retriedAt  int64
	quietUntil int64 // until then, such errors are no warnings
}

// warnMillis is the least time between two warnings about work that is retried.
const warnMillis = 5000

func (l *logger) warn(msg string, pairs ...any) {
	l.cfg.Logger.Warn(msg, append([]any{"replica", l.cfg.ID, "partition", l.cfg.Partition}, pairs...)...)
}

// failure logs an error after which the replica carries on.
func (l *logger) failure(level hclog.Level, msg string, err error) {
	l.last, l.lastMsg = err, msg
	l.cfg.Logger.Log(level, msg, "replica", l.cfg.ID, "partition", l.cfg.Partition, "error", err)
}

func (l *logger) warnRetry(msg string, err error) {
	level := hclog.Debug
	if l.out.now >= l.quietUntil {
		level, l.quietUntil = hclog.Warn, l.out.now+warnMillis
	}
	l.retried, l.retriedAt = err, l.out.now
	l.failure(level, msg, err)
}

// Retrying returns the error of work that has failed within the last second and will be tried again, or nil.
func (r *Replica) Retrying() error {
	l := &r.mode.opened().log
	if r.out.now-l.retriedAt > 1000 {
		return nil
	}
	return l.retried
}

// LastError returns the last error after which the replica carried on, such as a refused snapshot, or nil.
func (r *Replica) LastError() error {
	l := &r.mode.opened().log
	if l.last == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", l.lastMsg, l.last)
}
