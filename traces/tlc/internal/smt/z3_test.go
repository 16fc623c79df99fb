package smt_test

import (
	"context"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
	"purgelab/traces/tlc/internal/smt"
	"purgelab/traces/tlc/proof"
)

var findZ3 = sync.OnceValues(func() (proof.Z3, error) {
	cache, err := tlc.CacheDir()
	if err != nil {
		return proof.Z3{}, err
	}
	return proof.FindZ3(context.Background(), cache, os.Stderr)
})

func init() {
	smt.FindZ3 = func(t *testing.T) string {
		z3, err := findZ3()
		require.NoError(t, err)
		return z3.Path
	}
}
