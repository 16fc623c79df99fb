package inject

import (
	"context"
	"sync"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// This file lets the driver prepare a log before a run, with requests that get no faults.

// A SharedDisk is a snapshot from which several adapters boot.
type SharedDisk struct {
	mu       sync.Mutex // a copy counts as a change of the snapshot
	snapshot *powerfs.Snapshot
}

func (s *SharedDisk) copy() *powerfs.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.snapshot.Copy()
}

// OpenOn begins anew with the subject on a disk, which is empty if from is nil.
func (d *Directory) OpenOn(ctx context.Context, suite string, from *SharedDisk) (adapter.Reply, error) {
	d.suite, d.aim, d.armed, d.latest = suite, Aim{}, false, Observation{}
	if err := d.discard(ctx, client.Subject); err != nil {
		return adapter.Reply{}, err
	}
	if from != nil {
		d.machines[client.Subject].crashed = from.copy()
	}
	return d.boot(ctx, adapter.Request{Journal: []adapter.Op{}, Lost: new(false)})
}

// Prepare sends a request, and waits for the threads that the log is known to have.
func (d *Directory) Prepare(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	reply, err := d.send(ctx, q)
	d.threads.awaitKnownThreads()
	return reply, err
}

// AwaitThreads lets the log's threads finish their work, whether or not it has shown any.
func (d *Directory) AwaitThreads() { d.threads.awaitAll() }

// Observe passes each call that changes the subject's disk to see, until work has returned and the log's threads rest.
func (d *Directory) Observe(see func(powerfs.Call), work func()) {
	d.noticeStrayCalls(&d.machines[client.Subject]) // only a disk's first watch sees its calls
	watch := d.Disk().Watch(powerfs.Trap{Ignores: func(c powerfs.Call) bool {
		see(c)
		return true
	}})
	defer watch.Close()
	work()
	d.AwaitThreads()
}

// Disk returns the current disk of the subject.
func (d *Directory) Disk() *powerfs.Disk { return d.machines[client.Subject].disk }

// Sync makes all that the log has written durable, as the kernel does in time.
func (d *Directory) Sync() error {
	if err := d.host.WriteBack(); err != nil {
		return err
	}
	return d.Disk().Sync()
}

// Save returns the subject's disk as it is now.
func (d *Directory) Save() *SharedDisk { return &SharedDisk{snapshot: d.Disk().Snapshot()} }

// ShareMemory makes the subject's disk share the bytes that a saved one has too.
func (d *Directory) ShareMemory(with *SharedDisk) { d.Disk().Deduplicate(with.copy()) }

// Transcript returns what the log has been sent since the subject was created.
func (d *Directory) Transcript() []SentRequest { return d.transcript }

// Declared returns the adapter's declaration.
func (d *Directory) Declared() client.Declaration { return d.declared }
