package replica

import (
	"fmt"

	"purgelab/model/op"
)

// Limits of one request. A replica answers BadRequest to a request beyond them, before it
// proposes anything. They do not apply to ops that a journal already holds.
const (
	// MaxAppendMessages is the number of messages in one append.
	MaxAppendMessages = 1 << 20
	// MaxAppendBytes is the total size of the payloads of one append.
	MaxAppendBytes = 64 << 20
)

// CheckLimits returns an error that names the limit which a request exceeds, or nil.
func CheckLimits(req *op.Request) error {
	if n := len(req.Payloads); n > MaxAppendMessages {
		return fmt.Errorf("the request has %d messages; the limit is %d", n, MaxAppendMessages)
	}
	size := 0
	for _, p := range req.Payloads {
		size += len(p)
	}
	if size > MaxAppendBytes {
		return fmt.Errorf("the request has %d bytes of payloads; the limit is %d", size, MaxAppendBytes)
	}
	return nil
}
