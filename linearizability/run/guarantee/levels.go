package guarantee

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/invariant"
)

// A level describes one TLC model to check: a TLA+ module, a base .cfg file, and overrides of its
// constants. The overrides select the design's settings and the faults that may occur.
type level struct {
	name   string // shown in the matrix
	dir    string // the module's directory, relative to the specification
	module string
	cfg    string // relative to the specification
	set    map[string]string
	// only, if not nil, restricts the properties to check.
	only []string
	// refutes lists properties for which only a violation is conclusive in this model.
	refutes []string
}

// modelNames maps the names of properties in TLA+ models to their names in the guarantee matrix,
// where the two differ.
var modelNames = map[string]string{
	"RefinesPartition":         "Linearizable",
	"NextContractOfConsumer":   "NextContract",
	"NoLateProgressOfConsumer": "NoLateProgress",
}

func (l *level) matrixName(name string) string {
	if other, ok := modelNames[name]; ok {
		return other
	}
	return name
}

func (l *level) matrixNames(names []string) []string {
	var out []string
	for _, n := range names {
		out = append(out, l.matrixName(n))
	}
	return out
}

// levels returns the TLC models that cover configuration s under a fault class.
func levels(s Subject, class faults.Class) []*level {
	return append(designLevels(s, class), removals(s, class)...)
}

// removals returns the TLC model of AckedRemovalStays in the designs ordered and advance. It has a crash, elections and
// a new incarnation, whatever the class. Where that incarnation may lack a removal, the model therefore applies only to
// the classes in which a majority reboots at once.
func removals(s Subject, class faults.Class) []*level {
	l := &level{name: "MCAckedRemovals", module: "MCAckedRemovals", cfg: "MCAckedRemovals.cfg", set: map[string]string{}}
	if s.Design == "advance" {
		l.cfg = "MCAckedRemovalsAdvance.cfg"
	}
	reboots := []faults.Class{faults.PowerMajority, faults.PowerAll}
	if s.Replicas == 1 {
		reboots = []faults.Class{faults.PowerAll, faults.DirSync, faults.SyncError, faults.Second}
	}
	switch {
	case s.Design == "reset-record": // its models have no reply to a purge
		return nil
	case s.Messages == persisted || keepsUnsynced(class):
	case !slices.Contains(reboots, class):
		return nil
	case s.Bookmarks == persisted:
		l.set["Persisted"] = "<- VolatileMessages"
	default:
		l.set["Persisted"] = "<- VolatileAll"
	}
	return []*level{s.sized(l)}
}

// keepsUnsynced reports whether writes that are not fsynced survive the faults of a class.
func keepsUnsynced(class faults.Class) bool {
	return class == faults.None || class == faults.Retry || class == faults.LeaderChange || class == faults.OneProcess
}

// designLevels returns the TLC models of the other properties.
func designLevels(s Subject, class faults.Class) []*level {
	if s.Design != "reset-record" && (s.Messages == replicated || s.Bookmarks == replicated) {
		return replicatedLevels(s, class)
	}
	if class == faults.Transfer {
		return append(designLevels(s, faults.PowerOne), transfers(s)...)
	}
	if s.Messages != s.Bookmarks {
		return nil // reset-record has no model of mixed policies
	}
	switch s.Design {
	case "ordered":
		return append(append(consensusLevels(s), orderedLocal(class), orderedGroup(s, class)), purges(s, class)...)
	case "reset-record":
		list := append([]*level{resetLocal(s, class)}, resetGroup(s, class)...)
		if s.Messages == replicated {
			return list
		}
		return append(consensusLevels(s), list...)
	case "advance":
		return append(consensusLevels(s), advanceLocal(class), advanceGroup(s, class))
	}
	return nil
}

// replicatedLevels returns the TLC models for a configuration that acknowledges some writes before fsync.
//
// If the fault class cannot lose unsynced writes, these are the models of the configuration that
// always fsyncs. Otherwise they are models of recovery from data loss: replicas rejoin, or the
// partition continues from one replica's log. No model covers a single replica whose journal has
// lost entries that it had applied.
func replicatedLevels(s Subject, class faults.Class) []*level {
	if keepsUnsynced(class) {
		return designLevels(s.family(), class)
	}
	list := append(consensusLevels(s), s.sized(succession(s)))
	if class == faults.Transfer {
		list = append(list, transfers(s)...)
	}
	return list
}

// transfers returns the TLC models of snapshot transfer: one of a single replica's disk writes, and
// one of the replica group. If writes are acknowledged before fsync, the group model also lets the
// partition lose data during a transfer, and recover from one replica's remaining log.
func transfers(s Subject) []*level {
	local := &level{name: "MCTransfer", module: "MCTransfer", cfg: "MCTransfer.cfg", set: map[string]string{}}
	group := &level{name: "MCTransferGroup", module: "MCTransferGroup", cfg: "MCTransferGroup.cfg", set: map[string]string{}}
	installProperties := append([]string{"InstallAtomic"}, invariant.Installs...)
	switch {
	case s.Design == "advance":
		local.cfg, local.only = "MCTransferAdvance.cfg", append(installProperties, deletionProperties...)
		return []*level{local}
	case s.Messages == replicated || s.Bookmarks == replicated:
		// The succession model covers the other properties.
		group.cfg, group.only, local.only = "MCTransferGroupSuccession.cfg", installProperties, installProperties
	}
	return []*level{local, group}
}

// succession returns the TLC model of recovery from data loss, in which a new incarnation of the
// partition continues from one replica's remaining log. The configuration s determines whether
// messages and bookmarks are fsynced before acknowledgement.
func succession(s Subject) *level {
	l := &level{name: "MCOrderedGroupSuccession", module: "MCOrderedGroup", cfg: "MCOrderedGroupSuccession.cfg", set: map[string]string{}}
	policy := "<- VolatileAll"
	switch {
	case s.Bookmarks == persisted:
		l.cfg, policy = "MCOrderedGroupSuccessionMessages.cfg", "<- VolatileMessages"
	case s.Messages == persisted:
		l.cfg, policy = "MCOrderedGroupSuccessionBookmarks.cfg", "<- VolatileBookmarks"
	}
	if s.Design == "advance" {
		l.cfg, l.only = "MCOrderedGroupSuccessionAdvance.cfg", append([]string{"AckDurable", "IncarnationIsolation"}, deletionProperties...)
		l.set["Persisted"] = policy
	}
	return l
}

// crashes returns the TLA+ crash actions that model a fault class, the maximum number of crashes,
// and whether they may occur during recovery. A corrupt metadata file is modelled as a process
// crash, because the replica then stays down. A failed fsync is modelled as a power loss, because
// it either causes a reboot or has no visible effect before one. The action PowerLoss also covers
// process crashes, because it may preserve all unsynced data.
func crashes(class faults.Class) (names []string, most int, inRecovery bool) {
	switch class {
	case faults.OneProcess, faults.Damaged:
		return []string{"ProcessCrash"}, 1, false
	case faults.PowerOne, faults.PowerMinority, faults.PowerMajority, faults.PowerAll, faults.DirSync, faults.SyncError, faults.Topic:
		return []string{"PowerLoss"}, 1, false
	case faults.Second:
		return []string{"PowerLoss", "ProcessCrash"}, 2, true
	}
	return nil, 0, false
}

// local returns a TLC model of a single replica, from the given TLA+ module and .cfg file. It sets
// the model's constants to allow the crashes of the given fault class, and any extra faults listed.
func local(module, cfg string, class faults.Class, more ...string) *level {
	names, most, inRecovery := crashes(class)
	return &level{
		name: module, dir: "matrix", module: module, cfg: cfg,
		set: map[string]string{"Faults": set(append(names, more...)), "MaxCrashes": number(most), "InRecovery": boolean(inRecovery)},
	}
}

func orderedLocal(class faults.Class) *level {
	return local("MatrixOrderedLocal", "matrix/OrderedLocal.cfg", class)
}

func advanceLocal(class faults.Class) *level {
	return local("MatrixAdvance", "matrix/Advance.cfg", class)
}

// orderedGroup returns the TLC model of the ordered design with three replicas and a consumer. The
// model does not distinguish process crashes from power losses.
//
// Without faults, the Raft log is bounded to four entries. That is the minimum to show a consumer
// commit from before a purge taking effect after it (NoLateProgress). With faults, the bound is
// three, to limit the state space.
func orderedGroup(s Subject, class faults.Class) *level {
	l := &level{
		name: "MatrixOrderedGroup", dir: "matrix", module: "MatrixOrderedGroup", cfg: "matrix/OrderedGroup.cfg",
		set: map[string]string{"Untagged": boolean(s.Positions == "bare")},
	}
	s.sized(l)
	down := 0
	switch class {
	case faults.None:
		return l
	case faults.Retry:
		l.set["Faults"] = set([]string{"Retry"})
	case faults.LeaderChange:
		l.set["Faults"] = set([]string{"BecomeLeader", "Retry"})
	case faults.PowerMajority:
		down = 2
	case faults.PowerAll:
		down = 3
	default:
		down = 1
	}
	if s.Replicas == 1 {
		down = min(down, 1)
	}
	l.set["MaxOps"], l.set["Kinds"] = "= 3", `= {"append", "request", "store"}`
	if down > 0 {
		l.set["Faults"], l.set["MaxCrashes"] = set([]string{"PowerLoss", "BecomeLeader", "Retry"}), number(down)
	}
	if down > 1 {
		l.set["Kinds"] = `= {"append"}`
	}
	return l
}

// advanceGroup returns the TLC model of a replica group and a consumer in the advance design, where
// a purge only moves the start offset. It reuses the ordered design's model, with DeleteRecords
// operations in place of purges.
func advanceGroup(s Subject, class faults.Class) *level {
	l := orderedGroup(s, class)
	l.set["Untagged"] = boolean(false) // there is one generation: see MatrixAdvance
	l.set["MaxIntent"], l.set["MaxOps"] = "= 0", "= 3"
	l.set["Kinds"] = strings.Replace(cmp.Or(l.set["Kinds"], `= {"append", "store"}`), "{", `{"advance", "commit", `, 1)
	l.only = deletionProperties
	return l
}

// deletionProperties are the properties that the TLC models of a replica group check for the
// advance design, in which a purge is a DeleteRecords.
var deletionProperties = []string{
	"HistoryAgreement", "NoResurrectedBookmark", "NoFreshLoss", "NoHiddenFresh", "OffsetUnique", "BookmarkBound", "NextContract", "NoLateProgress",
	"SessionOnce", "EarliestIsStart", "StartMonotone", "LatestMonotone", "CommittedPrefixSafe", "NoPhantomEmpty", "Linearizable",
}

// consensusLevels returns the TLC models of log replication: one for safety and one for liveness. They
// allow more faults than any fault class, so their results apply to every class. A single replica gets
// only the safety model. So does the reset-record design, whose purge bypasses the Raft log.
func consensusLevels(s Subject) []*level {
	list := []*level{agreedLog(s)}
	if s.Design == "reset-record" || s.Replicas == 1 {
		return list
	}
	l := &level{name: "MCRecovery", module: "MCRecovery", cfg: "MCRecovery.cfg", set: map[string]string{}}
	if s.Design == "advance" {
		l.only = []string{"NoStuckReplica"} // this design has no purge intents
	}
	return append(list, l)
}

func agreedLog(s Subject) *level {
	l := &level{name: "MCAgreedLog", module: "MCAgreedLog", cfg: "MCAgreedLog.cfg", set: map[string]string{}}
	if s.Replicas == 1 {
		l.set["MaxReplaced"] = number(0) // no class replaces the disk of the only replica
	}
	return s.sized(l)
}

// sized reduces a TLC model of a replica group to one replica if configuration s has only one.
func (s Subject) sized(l *level) *level {
	if s.Replicas == 1 {
		l.set["Replicas"] = "= {r1}"
	}
	return l
}

// purges returns the TLC liveness model, which checks that every purge eventually completes. It
// returns nil unless the fault class is limited to retries, leader changes, or crashes that leave a
// majority running.
func purges(s Subject, class faults.Class) []*level {
	switch class {
	case faults.OneProcess, faults.PowerOne, faults.PowerMinority:
		if s.Replicas == 1 {
			return nil
		}
	case faults.None, faults.Retry, faults.LeaderChange:
	default:
		return nil
	}
	return []*level{s.sized(&level{name: "MCLiveness", module: "MCLiveness", cfg: "MCLiveness.cfg", set: map[string]string{}})}
}

// inconclusive returns the properties for which a TLC pass proves nothing under configuration s. A
// violation that TLC finds still counts.
//
// There is one such case: GenerationMonotone in the keep-floor variant of reset-record. That
// variant remembers the log index of the last purge even when log indexes start over. A new append
// can then be mistaken for one from before the purge, and be answered with the old generation. The
// models do not record that the append was sent after the purge, so they cannot see this violation.
func (s Subject) inconclusive() []string {
	if s.has("keep-floor") {
		return []string{"GenerationMonotone"}
	}
	return nil
}

// resetLocal returns the TLC model of one replica of the reset-record design, in which each replica
// purges on its own. Two flawed variants of the design are modelled only under the fault that
// exposes them:
//   - retry-sync retries a failed fsync. It needs a failed directory fsync. A failed file fsync is
//     harmless, because the retry writes a new file.
//   - keep-floor remembers the log index of the last purge. It needs a power loss after which log
//     indexes start over.
func resetLocal(s Subject, class faults.Class) *level {
	var more []string
	restartsOps := s.Messages == replicated && class == faults.PowerAll
	switch {
	case class == faults.DirSync:
		more = []string{"StepFails", "SyncFails"}
	case restartsOps:
		more = []string{"BeginSequence"}
	}
	l := local("MatrixResetRecordLocal", "matrix/ResetRecordLocal.cfg", class, more...)
	l.refutes = s.inconclusive()
	l.set["Tagged"] = boolean(s.has("tagged-bookmarks"))
	l.set["RetrySync"] = boolean(s.has("retry-sync") && class == faults.DirSync)
	switch {
	case class == faults.Retry:
		l.set["Generations"], l.set["MaxOps"] = "= {1, 2}", number(2)
	case restartsOps:
		l.set["MaxSeqs"], l.set["KeepFloor"] = number(1), boolean(s.has("keep-floor"))
	}
	return l
}

// resetGroup returns the TLC models of a consumer and a replica group in the reset-record design.
// The group has two replicas, or one if s has only one. If journals are fsynced, the models have no
// crash action: a replica loses nothing in a crash, so the only effect to model is a leader change.
func resetGroup(s Subject, class faults.Class) []*level {
	l := &level{
		name: "MCResetRecordGroup", module: "MCResetRecordGroup", cfg: "matrix/ResetRecordGroup.cfg",
		set:     map[string]string{"Bare": boolean(s.Positions == "bare")},
		refutes: append([]string{"Linearizable"}, s.inconclusive()...),
	}
	s.sized(l)
	switch {
	case class == faults.None:
	case class == faults.Retry:
		l.set["MaxIntent"], l.set["MaxOps"] = number(2), number(2)
	case s.Messages == replicated && class == faults.PowerAll:
		l.set["MaxSeqs"], l.set["MaxOps"], l.set["KeepFloor"] = number(1), number(2), boolean(s.has("keep-floor"))
	case s.Replicas != 1:
		l.set["MaxTerms"] = number(1)
		// A non-zero start offset needs delete-records, so a smaller model adds that op.
		cut := *l
		cut.set = maps.Clone(l.set)
		cut.set["Ops"], cut.set["MaxOps"] = `= {"append", "advance"}`, number(2)
		return []*level{l, &cut}
	}
	return []*level{l}
}

// has reports whether the configuration enables the named variant of its design.
func (s Subject) has(variant string) bool {
	return slices.Contains(strings.Split(s.Variant, ","), variant)
}

// These functions render the values of TLC constants.

func set(names []string) string {
	slices.Sort(names)
	if len(names) == 0 {
		return "= {}"
	}
	return `= {"` + strings.Join(names, `", "`) + `"}`
}

func number(n int) string { return fmt.Sprintf("= %d", n) }

func boolean(b bool) string { return "= " + strings.ToUpper(fmt.Sprint(b)) }
