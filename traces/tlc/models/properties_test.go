package models

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

// designProperties lists the safety properties of each design's module. A module that extends another one
// inherits its list.
var designProperties = map[string]string{
	"Purge":         "Safety Inv AlwaysForward",
	"PurgeInPlace":  "Safety Inv AlwaysForward",
	"DeleteRecords": "Safety Inv AlwaysForward",
	"Space":         "TypeOK OnlyRemovedDiscarded NoHiddenFresh IntactLogIsWhole PollsHaveResults TakesOpsWithoutMessages KeepsAcknowledged RemovalOutlastsCut RemovalFreesDisk",
	"SpaceGroup":    "TypeOK LeaderHasCommitted MajorityHasCommitted RemovalIsApplied",
	"CommitHint":    "TypeOK OneLeaderPerTerm CommitsAgree LeaderHasCommitted MajorityCanElect",
	"Compaction":    "TypeOK NoResurrectedKey NoLostKey NoAbortedRead NoHiddenCommit NoStuckReader MarkersExpire",
	"AckedRemovals": "AckedRemovalStays",
	"MCKeepLast":    "NoResurrectedMessage NoFreshLoss",
	"AgreedLog":     "TypeOK CommittedPrefixSafe AckDurable RefinesAgreement",
	"Partition": `BookmarkBound NamesSteps StartMonotone LatestMonotone AutoCommitMonotone EarliestIsStart GenerationMonotone
		RetryIdempotent SessionOnce NextContract NoLateProgress NoResurrectedBookmark AckDurable IncarnationIsolation OffsetUnique`,
	"Ordered": `TypeOK CompletionLast Bootable HistoryAgreement NoResurrectedMessage NoResurrectedBookmark NoFreshLoss
		NoHiddenFresh GenerationMonotone NoErrorNoAdvance BoundaryScope OffsetUnique CommittedOnlyDurable BookmarkBound
		NextContract NoLateProgress EarliestIsStart Exact CanCatchUp RefinesPartition RetryIdempotent CommittedPrefixSafe`,
	"Transfer": "TransferTypeOK InstallAtomic CanDownload MarkerInJournal NoRewindInstall OfferFreshness AckDurable",
	"OrderedGroup": `TypeOK HistoryAgreement NoResurrectedMessage NoResurrectedBookmark NoFreshLoss NoHiddenFresh
		GenerationMonotone BoundaryScope BoundaryAgreement OffsetUnique BookmarkBound NextContract NoLateProgress SessionOnce
		EarliestIsStart Exact CanCatchUp RefinesPartition RetryIdempotent CommittedPrefixSafe NoPhantomEmpty AckDurable
		IncarnationIsolation`,
	"TransferGroup": "TransferTypeOK OfferIntact CanDownload InstallAtomic NoRewindInstall OfferFreshness",
	"Primary":       "PrimaryTypeOK OnePurgeAtATime WritesHeld",
	"Advance": `TypeOK HistoryAgreement NoResurrectedMessage NoResurrectedBookmark NoFreshLoss NoHiddenFresh OffsetUnique
		CommittedOnlyDurable BookmarkBound NextContract NoLateProgress EarliestIsStart Exact CanCatchUp StartMonotone
		LatestMonotone RetryIdempotent CommittedPrefixSafe`,
	"ResetRecord": `TypeOK HistoryAgreement NoResurrectedMessage NoResurrectedBookmark NoFreshLoss NoHiddenFresh
		GenerationMonotone BoundaryScope IncarnationIsolation HeldCommits BookmarkBound NextContract Exact CanCatchUp
		CompletionLast RetryIdempotent NoErrorNoAdvance`,
	"TransferReset": "TransferTypeOK InstallAtomic AckDurable CanDownload OfferFreshness",
	"ResetRecordGroup": `TypeOK GenerationMonotone StartMonotone LatestMonotone BookmarkBound NoLateProgress NextContract
		Linearizable Exact CanCatchUp RefinesAgreement CommittedPrefixSafe NoPhantomEmpty`,
	"TransferResetGroup": "TransferTypeOK InstallAtomic OfferFreshness CanDownload",
	"Iggy4130":           "NoResurrectedMessage NoResurrectedBookmark NoFreshLoss AppendAfterReplySurvives",
	"Iggy4130Group":      "NoResurrectedMessage NoFreshLoss AppendAfterReplySurvives SameMessages GroupRecovers EveryReplicaPurges",
}

// reOmits matches the comment in which a configuration says why it does not check some properties.
var reOmits = regexp.MustCompile(`(?m)^\\\* OMITS ([\w, ]+): \S+(?: \S+){3}`)

const allOthers = "all others"

// propertyProblems compares a configuration with the list of its design.
func propertyProblems(list []string, config tlc.Config, text string) (problems []string) {
	checked := slices.Concat(config.Invariants, config.Properties)
	var omitted []string
	for _, match := range reOmits.FindAllStringSubmatch(text, -1) {
		omitted = append(omitted, strings.Split(match[1], ", ")...)
	}
	for _, name := range omitted {
		if name != allOthers && (slices.Contains(checked, name) || !slices.Contains(list, name)) {
			problems = append(problems, "needlessly excuses "+name)
		}
	}
	for _, name := range list {
		excused := slices.Contains(omitted, name) || slices.Contains(omitted, allOthers) && len(checked) > 0
		if !slices.Contains(checked, name) && !excused {
			problems = append(problems, "omits "+name)
		}
	}
	return problems
}

// A model that must pass checks every property of its design, or has a comment "\* OMITS A, B: reason". The
// models in simulation/ and vectors/ only generate behaviours.
func TestModelsCheckTheirDesignsProperties(t *testing.T) {
	models, err := Load(specDir)
	require.NoError(t, err)
	for _, m := range models {
		path := tlc.Locate(specDir, m.Cfg)
		if m.Expect != ExpectPass || slices.Contains([]string{"simulation", "vectors"}, filepath.Base(filepath.Dir(path))) {
			continue
		}
		var list []string
		dirs, root := searchPath(specDir, m.Module)
		require.NoError(t, walkModules(dirs, root, extendedOnly, func(name, _ string) {
			list = append(list, strings.Fields(designProperties[name])...)
		}))
		require.NotEmpty(t, list, "%s belongs to no design", m.Name)
		config, err := tlc.ReadConfig(path)
		require.NoError(t, err)
		if problems := propertyProblems(list, config, readFile(t, path)); problems != nil {
			t.Errorf("%s: %s", m.Cfg, strings.Join(problems, ", "))
		}
		if m.Samples() {
			require.Subset(t, list, slices.Concat(config.Invariants, config.Properties), "the list lacks a property of %s", m.Name)
		}
	}
}

func TestPropertyProblems(t *testing.T) {
	list, onlyA := []string{"A", "B"}, tlc.Config{Invariants: []string{"A"}}
	for text, want := range map[string][]string{
		``:                                     {"omits B"},
		`\* OMITS B:`:                          {"omits B"},
		`\* OMITS B: the design violates it.`:  nil,
		`\* OMITS all others: x has the rest.`: nil,
		`\* OMITS A, B: the design violates both.`: {"needlessly excuses A"},
	} {
		require.Equal(t, want, propertyProblems(list, onlyA, text), text)
	}
	require.Len(t, propertyProblems(list, tlc.Config{}, `\* OMITS all others: x has the rest.`), 2)
}
