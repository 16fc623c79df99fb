package behaviours

import "regexp"

// contractModule bounds the contract. Its behaviours are what clients ask, and leave nothing
// to be settled: no module SIM*.tla stands between them and the implementation.
const contractModule = "MCPartition.tla"

var continues = regexp.MustCompile(`(?m)^\s*Numbering = "continue"$`)

// contractHeader names the design that has the numbering of a configuration of it.
func contractHeader(cfg []byte) Header {
	if continues.Match(cfg) {
		return Header{Design: "advance", Replicas: 3}
	}
	return Header{Design: "ordered", Replicas: 3}
}

// OfContract tells whether b is a behaviour of Partition.tla: of requests and replies, and of
// no replica.
func (b *Behaviour) OfContract() bool { return len(b.Acts) > 0 && b.Acts[0].State["core"] != nil }
