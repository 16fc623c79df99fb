package play

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/fault/cluster"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/linearizability/probe/internal/traffic"
)

func TestFailedCallExcusesAnExitButNoHang(t *testing.T) {
	r := &Recording{History: &contract.History{}, Result: &result.Result{Faults: []fault.Event{{Fault: fault.ErrorCall.Name, Effect: true}}}}
	r.Nodes, r.Incomplete = 3, cluster.ErrExited
	require.Nil(t, r.NodeFailure())
	r.Incomplete = traffic.ErrHangsAfterCall
	require.NotNil(t, r.NodeFailure())
}
