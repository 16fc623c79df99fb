package kafkacase

import (
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// promptReplies is how many prompt replies without progress show that a server is not merely slow.
	promptReplies = 10
	// firstMaxWait is the MaxWaitMillis of a first Fetch. MinBytes is 0, so Kafka does not wait, but other servers
	// read only for that long.
	firstMaxWait = 500 * time.Millisecond
)

// Stall follows a request that is repeated because its replies make no progress, such as empty fetches below the
// high watermark. The protocol allows each such reply. They count as the server's final answer once they have
// lasted for Patience, and enough of them came so promptly that the server cannot have run out of time.
type Stall struct {
	// Timeout is the time that a request may take. A reply within a quarter of it is prompt.
	Timeout, Patience time.Duration

	// since is when the first of these replies came, or zero.
	since  time.Time
	prompt int
}

// FetchStall returns the Stall of a read that must end within the timeout.
func FetchStall(timeout time.Duration) Stall { return Stall{Timeout: timeout, Patience: timeout / 4} }

// Again notes a reply without progress to a request that was sent at the given time. It reports whether to repeat
// the request, and pauses if so.
func (s *Stall) Again(sent time.Time) bool {
	if s.since.IsZero() {
		s.since = time.Now()
	}
	if time.Since(sent) < s.Timeout/4 {
		s.prompt++
	}
	lasted := time.Since(s.since)
	if lasted >= s.Patience {
		return s.prompt < promptReplies
	}
	time.Sleep(time.Millisecond + lasted/4)
	return true
}

// Reset notes progress.
func (s *Stall) Reset() { s.since, s.prompt = time.Time{}, 0 }

// MaxWaitMillis returns that field of the next Fetch. A repeated one gives the server all the time.
func (s *Stall) MaxWaitMillis() int32 {
	if s.since.IsZero() {
		return Millis(firstMaxWait)
	}
	return Millis(max(s.Timeout, firstMaxWait))
}

// Millis converts a duration to the positive timeout field of a request.
func Millis(d time.Duration) int32 { return int32(min(max(d.Milliseconds(), 1), math.MaxInt32)) }

// IsUnread reports whether a server has answered a Fetch without having read the partition.
func IsUnread(p *kmsg.FetchResponseTopicPartition) bool {
	return p.ErrorCode == 0 && p.HighWatermark < 0 && len(p.RecordBatches) == 0
}
