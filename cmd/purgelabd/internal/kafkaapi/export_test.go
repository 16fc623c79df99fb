package kafkaapi

import "time"

// SealBatch exposes sealBatch to the tests. They must be in an external test package, because they
// import servertest, which imports this package.
var SealBatch = sealBatch

const (
	MaxBatchBytes = maxBatchBytes
	GroupTick     = groupTick
)

// SetClock replaces the clock of the group coordinator. It must precede Serve.
func (s *Server) SetClock(clock func() time.Time) { s.clock = clock }

// HoldBatches makes produced batches wait between the look-up of their topic and their append.
func (s *Server) HoldBatches() (release func()) {
	for range cap(s.decompressors) {
		s.decompressors <- struct{}{}
	}
	return func() {
		for range cap(s.decompressors) {
			<-s.decompressors
		}
	}
}
