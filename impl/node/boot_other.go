//go:build !linux && !darwin

package node

import "errors"

// bootName is unknown here. The BSDs' kern.boottime is no substitute, because it moves when
// the clock is set.
func bootName() (string, error) { return "", errors.ErrUnsupported }
