package padding

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrim(t *testing.T) {
	request, reply := "append m1..... m22 m3....… item4...", "0=m1..... 1=m22.. at 0..2"
	Trim(&request, &reply)
	require.Equal(t, "append m1 m22 m3 item4...", request)
	require.Equal(t, "0=m1 1=m22.. at 0..2", reply, "m22 was stored without padding")
}
