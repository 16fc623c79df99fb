package adapter

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReleasedFeatures checks the lists that derive from the table of requests. Adapter programs
// and scripts use the names, and the draws of a varied probe's seed depend on the order.
func TestReleasedFeatures(t *testing.T) {
	require.Equal(t, "[poll-offset poll-first poll-last poll-next auto-commit acks naks bookmarks delete-bookmark list-offsets timestamps "+
		"delete-records purge purge-subject purge-below purge-keep purge-key sessions topic-purge recreate delete-consumer seek-consumer "+
		"create-topic delete-message erase-message count count-pending rollup new-consumers poll-timestamp negative-cutoff replica-reads dedup-id snapshot]",
		fmt.Sprint(Omittable))
	require.Equal(t, "[subjects rollup dedup-id poll-offset new-consumers poll-first poll-last poll-timestamp poll-next auto-commit acks bookmarks delete-bookmark list-offsets timestamps "+
		"delete-records purge purge-below purge-keep purge-key delete-consumer seek-consumer recreate-topic "+
		"create-topic delete-message erase-message count count-pending channels negative-cutoff replica-reads leader elect snapshot]", fmt.Sprint(Declarable))
}
