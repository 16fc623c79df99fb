package teeth_test

import (
	"testing"

	"purgelab/traces/tlc"
)

func TestMain(m *testing.M) {
	defer tlc.KeepJVMs()()
	m.Run()
}
