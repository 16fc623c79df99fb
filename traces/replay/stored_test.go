package replay

import (
	"compress/gzip"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/behaviours"
)

// skipIfShort skips a test that starts TLC for each of its models.
func skipIfShort(t *testing.T) {
	t.Helper()
	suite.Nightly(t)
}

// stored reads the sample of a model's behaviours: 10 of a single replica, 4 of a group.
// To regenerate one:
//
//	purgelab trace behaviours --model MODEL --seed 1 --steps 60 --count N --out DIR
//	gzip -9n < DIR/MODEL-1.ndjson > testdata/behaviours/MODEL.ndjson.gz
func stored(t *testing.T, model string) (list []*behaviours.Behaviour) {
	t.Helper()
	file, err := os.Open("testdata/behaviours/" + model + ".ndjson.gz")
	require.NoError(t, err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	require.NoError(t, err)
	require.NoError(t, behaviours.Read(text, file.Name(), func(b *behaviours.Behaviour) error {
		list = append(list, b)
		return nil
	}))
	return list
}

// The implementation follows stored behaviours of every model, and departs from them
// when a defect is switched on. This exercises every driver without starting TLC.
func TestStoredBehaviours(t *testing.T) {
	suite.Integration(t)
	for _, c := range []struct {
		model   string
		defects []string
	}{
		{"sim-ordered-long", []string{"marker-no-dirsync", "apply-past-purge", "duplicate-purge-wipes"}},
		{"sim-advance-long", []string{"start-not-stored", "whole-batch-deleted"}},
		{"sim-reset-record-long", []string{"complete-before-cleanup"}},
		{"sim-transfer-long", []string{"install-before-sync", "replay-below-boundary"}},
		{"sim-transfer-advance-long", []string{"staged-rename-without-sync", "older-offer-accepted"}},
		{"sim-transfer-reset-long", []string{"floor-not-kept", "boundary-not-rebased"}},
		{"sim-ordered-group", []string{"local-boundary"}},
		{"sim-advance-group", []string{"start-not-replayed"}},
		{"sim-reset-record-group", []string{"floor-not-kept"}},
		{"sim-ordered-group-succession", []string{"suspect-votes"}},
		{"sim-ordered-group-succession-messages", []string{"suspect-votes"}},
		{"sim-ordered-group-rejoin", []string{"lost-disk-unnoticed"}},
		{"sim-advance-group-succession", []string{"two-incarnations"}},
		{"sim-transfer-group", []string{"start-not-replayed"}},
		{"sim-transfer-group-succession", []string{"older-offer-accepted"}},
		{"sim-transfer-advance-group", []string{"older-offer-accepted"}},
		{"sim-transfer-reset-group", []string{"older-offer-accepted"}},
		{"sim-agreed-log", []string{"lost-disk-unnoticed"}},
		{"sim-agreed-log-replicated", []string{"suspect-votes"}},
		{"sim-agreed-log-persisted", []string{"ack-before-sync"}},
	} {
		t.Run(c.model, func(t *testing.T) {
			list := stored(t, c.model)
			follows(t, list)
			finds(t, list, c.defects)
			if b := list[0]; b.Replicas > 0 {
				driveByText(t, b, len(b.Acts))
			}
		})
	}
}
