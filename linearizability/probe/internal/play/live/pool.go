package live

import (
	"context"
	"os"
	"slices"
	"sync"

	"purgelab/linearizability/probe/internal/play"
)

// Pool keeps brokers running for later probes. It is safe for concurrent use.
type Pool struct {
	// Size bounds the idle brokers. Output receives the warnings about leftovers.
	Size   int
	Output *play.Output

	mu   sync.Mutex
	idle []*Deployment // the least recently used first
}

// Acquire returns an idle broker that suits p, or starts one. The caller must Release it.
func (pool *Pool) Acquire(ctx context.Context, p *Probe) (d *Deployment, err error) {
	key := p.DeploymentKey()
	pool.mu.Lock()
	if i := slices.IndexFunc(pool.idle, func(d *Deployment) bool { return d.key == key }); i >= 0 {
		d = pool.idle[i]
		pool.idle = slices.Delete(pool.idle, i, i+1)
	}
	pool.mu.Unlock()
	if d != nil {
		return d, nil
	}
	return pool.Start(ctx, p)
}

// Start is like Acquire, but always starts a broker.
func (pool *Pool) Start(ctx context.Context, p *Probe) (d *Deployment, err error) {
	logs, err := os.MkdirTemp("", "purgelab-replay-")
	if err != nil {
		return nil, err
	}
	if d, err = Deploy(ctx, p, logs); err != nil {
		(&Deployment{logs: logs}).CopyLogs(p)
		removeTemporary(pool.Output, logs)
	}
	return d, err
}

// Release keeps a broker if it is healthy, and otherwise shuts it down. If the pool overflows, the broker
// that has been idle longest is shut down.
func (pool *Pool) Release(d *Deployment, healthy bool) {
	if healthy = healthy && !d.spent; healthy {
		pool.mu.Lock()
		pool.idle = append(pool.idle, d)
		if healthy = len(pool.idle) <= pool.Size; !healthy {
			d, pool.idle = pool.idle[0], pool.idle[1:]
		}
		pool.mu.Unlock()
	}
	if !healthy {
		d.close(pool.Output)
		removeTemporary(pool.Output, d.logs)
	}
}

// Close stops the idle brokers. No other call may be running.
func (pool *Pool) Close() {
	var all sync.WaitGroup
	for _, d := range pool.idle {
		all.Go(func() { pool.Release(d, false) })
	}
	all.Wait()
	pool.idle = nil
}

// CopyLogs copies the nodes' logs and configurations to p's directory of logs.
func (d *Deployment) CopyLogs(p *Probe) {
	if err := os.CopyFS(p.LogsDir(), os.DirFS(d.logs)); err != nil {
		p.Warn("could not keep the logs: %v", err)
	}
	p.RedactLogs(p.LogsDir())
}

// removeTemporary removes a directory of a replay, or warns that it remains.
func removeTemporary(o *play.Output, dir string) {
	if err := os.RemoveAll(dir); err != nil {
		o.WarnOfLeftover("could not remove the files of a replay: %v", err)
	}
}
