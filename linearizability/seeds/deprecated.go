package seeds

import "testing"

// OrShort returns full, or short under go test -short. An explicit -seeds overrides -short.
//
// Deprecated: Use OrFewer.
func OrShort[T any](full, short T) T {
	if testing.Short() && !explicit() {
		return short
	}
	return full
}
