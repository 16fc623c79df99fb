package behaviours

import "purgelab/traces/internal/config"

// contractModule is the bounded TLA+ model of the client contract. Its behaviours consist only of
// client requests, so replaying them needs none of the SIM*.tla modules that model replicas.
const contractModule = "MCPartition.tla"

// contractHeader returns the file header for the request sequences that TLC generates from
// Partition.tla, which specifies what clients may observe. cfg is the TLC configuration.
// The header names the purge design on which to replay the requests: "advance" if offsets continue
// after a purge, and "ordered" if they restart.
func contractHeader(cfg config.File) Header {
	if cfg.Value("Numbering") == `"continue"` {
		return Header{Design: "advance", Replicas: 3}
	}
	return Header{Design: "ordered", Replicas: 3}
}

// OfContract reports whether b is a behaviour of Partition.tla, which has requests and
// replies but no replicas.
func (b *Behaviour) OfContract() bool { return len(b.Acts) > 0 && b.Acts[0].State["core"] != nil }
