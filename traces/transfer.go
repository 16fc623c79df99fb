package traces

import (
	"slices"
	"strings"

	"purgelab/impl/observe"
	"purgelab/traces/behaviours"
)

// These constants name the trace events of a snapshot transfer. Replicas never emit CommitElsewhere. The
// validator adds it for each op that other replicas committed and this one received in a snapshot.
const (
	Compact         observe.Action = observe.Compact
	OfferTransfer   observe.Action = observe.OfferTransfer
	RefuseTransfer  observe.Action = observe.RefuseTransfer
	StageManifest   observe.Action = observe.StageManifest
	StageState      observe.Action = observe.StageState
	CommitInstall   observe.Action = observe.CommitInstall
	DropTransfer    observe.Action = observe.DropTransfer
	ReclaimOld      observe.Action = observe.ReclaimOld
	CopyState       observe.Action = observe.CopyState
	CommitElsewhere observe.Action = behaviours.CommitElsewhere
)

// transferRules holds the schemas of the trace events of a snapshot transfer. Two of them change no
// state that the specification models: RefuseTransfer (declining a snapshot) and ReclaimOld (deleting an
// unused data directory).
var transferRules = []Rule{
	{Action: Compact, Needs: words("op"),
		Local: words("op g ap st en"),
		Spec:  "Transfer!Compact", Code: "impl/replica: compactStep"},
	{Action: OfferTransfer, Needs: words("op term"), May: words("last boundary"),
		Local: words("g ap st en"), Group: words("r op l g b ap st en"),
		Spec: "TransferGroup!OfferTransfer", Code: "impl/replica: serveSnapshot"},
	{Action: RefuseTransfer, Needs: words("kind"),
		Local: words("g ap st en"),
		Code:  "impl/replica: download.failed"},
	{Action: StageManifest, Needs: words("op term kind"), May: words("count last key boundary"), Kinds: words("begun resumed"),
		Local: words("op l g b ap st en"), Group: words("r op l g b"),
		Spec: "Transfer!StageManifest", Code: "impl/replica: beginPull"},
	{Action: StageState, Needs: words("op"),
		Local: words("op g ap st en"),
		Spec:  "Transfer!StageState", Code: "impl/replica: installStep"},
	{Action: CommitInstall, Needs: words("op term key"), May: words("last"),
		Local: words("op l o"), Group: words("r op l g ap st en"),
		Spec: "Transfer!CommitInstall", Code: "impl/replica: install"},
	{Action: DropTransfer, Needs: words("op"),
		Local: words("op g ap st en"), Group: words("r"),
		Spec: "Transfer!DropTransfer", Code: "impl/replica: download.abandon"},
	{Action: ReclaimOld,
		Local: words("g ap st en"),
		Code:  "impl/replica: removeOldDirStep"},
	{Action: CopyState, Needs: words("op"),
		Local: words("op o g ap st en"), Group: words("r op g ap st en"),
		Code: "impl/replica: traceStartup"},
}

// resetTransferRules returns the schemas of the snapshot transfer events in traces of the
// reset-record design. They differ from the other designs' in two ways. There is no event for copying
// a snapshot into a new incarnation (CopyState). And a snapshot is identified not only by its last
// op, but also by the generation and last removed op of the sender's purge.
func resetTransferRules() []Rule {
	var out []Rule
	modules := strings.NewReplacer("TransferGroup!", "TransferResetGroup!", "Transfer!", "TransferReset!")
	for _, r := range transferRules {
		r.Spec = modules.Replace(r.Spec)
		switch r.Action {
		case StageManifest:
			r.Local = words("op l o g b ap st en")
		case CommitInstall:
			r.Local = words("op l g")
		case CopyState:
			continue
		}
		out = append(out, r)
	}
	return out
}

// isTransfer reports whether a step belongs to a snapshot transfer.
func isTransfer(s step) bool {
	return slices.ContainsFunc(transferRules, func(r Rule) bool { return r.Action == s.Action })
}
