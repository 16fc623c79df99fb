//go:build !linux && !darwin

package node

import "errors"

// bootName fails on this platform, which has no boot ID. The BSDs' kern.boottime is no substitute,
// because it changes when the clock is set.
func bootName() (string, error) { return "", errors.ErrUnsupported }
