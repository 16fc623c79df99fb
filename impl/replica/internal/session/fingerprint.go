package session

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"purgelab/impl/internal/codec"
	"purgelab/model/op"
)

// Fingerprint returns a hash of what a mutation asks for, which is never 0. A retry must have the fingerprint
// of its original. It leaves out where the request is addressed to, because a client switches to a new
// incarnation with its session.
//
// A retry and a refusal both leave the state unchanged. A fingerprint thus decides only a reply, and replicas
// agree on the log even if some have no fingerprints, as during an upgrade. Checkpoints store it, so it must
// not change between releases.
func Fingerprint(req *op.Request) uint64 {
	if req.Original != 0 {
		return req.Original
	}
	at := req.At
	if req.Bare {
		at = op.Position{Offset: at.Offset}
	}
	var h xxhash.Digest
	var buffer [128]byte
	h.Reset()
	// The writes of a hash never fail.
	_, _ = h.Write(codec.AppendRequest(buffer[:0], &op.Request{
		Kind: req.Kind, Key: req.Key, At: at, Bare: req.Bare, Strategy: req.Strategy, Reset: req.Reset,
		Max: req.Max, AutoCommit: req.AutoCommit, Timestamp: req.Timestamp, Expected: req.Expected,
	}))
	for _, p := range req.Payloads {
		_, _ = h.Write(binary.AppendUvarint(buffer[:0], uint64(len(p))))
		_, _ = h.WriteString(string(p))
	}
	return max(h.Sum64(), 1)
}
