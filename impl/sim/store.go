package sim

import (
	"context"
	"fmt"
	"math/rand/v2"

	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/engine/store"
	"purgelab/impl/storage/engine/store/memstore"
	"purgelab/impl/storage/engine/tagged"
	"purgelab/model/op"
)

// Stores holds the options that make each machine keep its messages in its own simulated database (a
// store) instead of segment files. The store acts as a separate computer: it survives the machine's
// crashes and the loss of its disk, and a call that was sent before a crash can take effect after
// the restart.
type Stores struct {
	// Every is 1 if each machine has a store, 2 if machines 1, 3 and 5 do, and 0 if none does.
	Every int
	// Failures is the percentage of calls that fail until Heal, with any fault of package
	// memstore. Some failures begin an outage, in which every call fails. The same percentage of
	// calls is slow, so that the store falls behind the acknowledged appends.
	Failures int
}

const (
	maxStoreLatency = 2 * Millisecond // each way
	maxStoreDelay   = 500 * Millisecond
	slowLatency     = 150 * Millisecond // under SlowStore
	maxOutage       = 2500 * Millisecond
	outageOneIn     = 25 // one failure in this many begins an outage
)

// machineStore is the in-memory database that holds one machine's messages, with the state of its
// injected faults.
type machineStore struct {
	memstore.Store
	rand        *rand.Rand
	outageUntil int64
	slowed      func() // the callback of SlowStore, or nil
	lostLog     bool   // a fault has removed a log, whose versions then restart
}

// storeOf returns the database that holds a machine's messages, or nil if the machine has none.
func (f *fleet) storeOf(m *machine) *machineStore {
	if every := f.o.Stores.Every; m.store == nil && every > 0 && (m.ID-1)%every == 0 {
		m.store = &machineStore{rand: Split(f.o.Seed, fmt.Sprintf("store-%d", m.ID))}
	}
	return m.store
}

func (f *fleet) engineOf(m *machine) engine.Factory {
	if s := f.storeOf(m); s != nil {
		return tagged.Factory{Store: &s.Store, Kind: "memstore"}
	}
	return nil
}

// SlowStore delays half of the calls to a machine's store until mend is called, so that later calls
// overtake them. It calls hit for each delayed call, and does nothing if the machine has no store.
func (f *Faults) SlowStore(id int, hit func()) (mend func()) {
	s := f.storeOf(&f.machines[id])
	if s == nil {
		return func() {}
	}
	s.slowed = hit
	return func() { s.slowed = nil }
}

// runCall runs a replica's call to its message store after a random delay, and delivers the result
// after a second delay. Only these calls get injected faults. Checkers read the store directly,
// without faults, so that checking draws no random numbers and cannot change the run.
func (c *Cluster) runCall(m *machine, h int, call *engine.Call) {
	s, member := m.store, m.members[h].Replica
	latency := int64(maxStoreLatency)
	if percent := c.o.Stores.Failures; percent > 0 && s.rand.IntN(100) < percent {
		latency = maxStoreDelay
	} else if s.slowed != nil && s.rand.IntN(2) == 0 {
		latency = slowLatency
		s.slowed()
	}
	c.After(1+s.rand.Int64N(latency), func() {
		crashed := m.members[h].Replica != member
		s.Inject = func(method, log string) memstore.Fault {
			if method == "Drop" && !crashed {
				c.inspector.checkDrop(m, h, log)
			}
			if crashed { // only the first request of the call had left the machine
				s.Inject = func(string, string) memstore.Fault { return memstore.Refused }
				return c.Faults.delayed(s)
			}
			return c.Faults.drawStoreFault(s)
		}
		call.Run(context.Background())
		s.Inject = nil
		c.afterOn(m, 1+s.rand.Int64N(maxStoreLatency), func() {
			if m.members[h].Replica == member {
				c.step(m.ID, h, replica.Input{Call: call})
			}
		})
	})
}

func (f *Faults) drawStoreFault(s *machineStore) memstore.Fault {
	percent := f.o.Stores.Failures
	if percent == 0 || f.now >= s.outageUntil && s.rand.IntN(100) >= percent {
		return memstore.None
	}
	if f.now >= s.outageUntil && s.rand.IntN(outageOneIn) == 0 {
		s.outageUntil = f.now + s.rand.Int64N(maxOutage)
	}
	fault := memstore.Refused + memstore.Fault(s.rand.IntN(4))
	if fault == memstore.Delayed {
		return f.delayed(s)
	}
	return fault
}

// delayed injects a delay into a request to a machine's simulated external message store. It
// returns the fault that makes the store hold the request back, and schedules the request to take
// effect after a random time.
func (f *Faults) delayed(s *machineStore) memstore.Fault {
	f.After(s.rand.Int64N(maxStoreDelay), func() { s.Deliver() })
	return memstore.Delayed
}

// sweepStore drops the logs of deleted partitions from a machine's message store.
func (c *Cluster) sweepStore(m *machine) error {
	s := c.storeOf(m)
	if s == nil {
		return nil
	}
	return store.Sweep(context.Background(), &s.Store, host.ClusterID, m.ID, func(p op.Partition, i op.Incarnation) bool {
		return i > m.tombs[p]
	})
}

// refused reports whether a client resends its request after a reply with this code. A store's
// outage ends eventually, so StorageError is retried too.
func refused(code op.Code) bool { return code.Retriable() || code == op.StorageError }
