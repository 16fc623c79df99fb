package exhaustive

import (
	"bytes"
	"context"
	"errors"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/judging"
	"purgelab/linearizability/probe/internal/script"
	"purgelab/linearizability/probe/internal/traffic"
)

// Outcome is the result of one script.
type Outcome struct {
	judging.Outcome
	Played []script.Played
}

// Play runs a script on a log that has no nodes, and checks its history against the contract c. The stage's
// clients must write to recorder, and recorder to history. Play closes the clients.
func Play(ctx context.Context, s *script.Script, stage script.Stage, c *contract.Contract, recorder *traffic.Recorder, history *bytes.Buffer) Outcome {
	played, incomplete := s.Play(ctx, stage)
	if stage.Traffic.Close(); incomplete == nil {
		incomplete = s.Incomplete(played)
	}
	unflushed := recorder.Flush()
	h, unread := contract.LoadStream("history", bytes.NewReader(history.Bytes()))
	return Outcome{judging.Judge(ctx, judging.Recording{Contract: c, History: h, Incomplete: errors.Join(incomplete, unflushed, unread)}), played}
}
