package inject

import (
	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
)

// A SentRequest is a request as an adapter with the feature Directory has received it.
type SentRequest struct {
	adapter.Request
	// Opened is the disk of an Open. It is zero for an empty one.
	Opened powerfs.Aftermath
	// CrashedAt and FailedCall name the call of the request's fault.
	CrashedAt, FailedCall string
}

// OpensSubject reports whether the request opens the replica under test.
func (s SentRequest) OpensSubject() bool { return s.Do == adapter.Open && s.Replica == client.Subject }

// FollowsLoss reports whether the request opens a disk from which a power loss has dropped changes.
func (s SentRequest) FollowsLoss() bool { return s.Opened.Loss != nil && len(s.Opened.Loss.Lost) > 0 }
