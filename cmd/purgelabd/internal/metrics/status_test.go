package metrics

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/storage/engine"
)

func TestStatusIsExported(t *testing.T) {
	status := server.Status{
		ID: 2, Ready: true, Controller: 1, Nodes: []server.Node{{Connected: true}, {Connected: true}, {}},
		SnapshotsInstalled: 3, Restarts: 4, TransferFailures: 5, Removal: engine.Removal{Bytes: 6, Err: errors.New("failed")},
		Topics: []server.Topic{{Name: "t", Partitions: []server.Partition{
			{Index: 7, State: server.Joining, Leader: 1, Outage: "down", Start: 8, End: 9, Applied: 10, Committed: 11, Removal: engine.Removal{Bytes: 12, Failures: 13}},
		}}},
	}
	status.Space.Spare, status.Space.Reserve = -14, 1
	w := httptest.NewRecorder()
	New(Config{Status: func() server.Status { return status }, RequestMemory: func() int64 { return 15 }, Version: "v"}).
		ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))

	page, err := os.ReadFile("../../../../docs/operations.md")
	require.NoError(t, err)
	var got []string
	for line := range strings.Lines(w.Body.String()) {
		if sample, ok := strings.CutPrefix(strings.TrimSpace(line), "purgelabd_"); ok {
			got = append(got, strings.Replace(sample, `{partition="7",topic="t"}`, "", 1))
			require.Regexp(t, "(?m)^# HELP purgelabd_"+sample[:strings.IndexAny(sample, "{ ")]+` \w.*\.$`, w.Body.String())
		}
	}
	for _, state := range server.ReplicaStates {
		sample := fmt.Sprintf(`partition_state{partition="7",state=%q,topic="t"} %v`, state, oneIf(state == server.Joining))
		require.Contains(t, got, sample)
		require.Contains(t, string(page), "| `"+state+"` |")
		got = slices.DeleteFunc(got, func(s string) bool { return s == sample })
	}
	require.ElementsMatch(t, []string{
		"ready 0", "is_controller 0", "connected_nodes 2", "transfers_total 3", "replica_restarts_total 4", "transfer_failures_total 5",
		"removal_pending_bytes 6", "removal_failing 1", "disk_spare_bytes -14", "request_memory_bytes 15", `build_info{version="v"} 1`,
		"partition_is_leader 0", "partition_has_leader 1", "partition_failed 1", "partition_start_offset 8", "partition_end_offset 9",
		"partition_applied_op 10", "partition_committed_op 11", "partition_removal_pending_bytes 12", "partition_removal_failures_total 13",
	}, got)
}
