package traces

import (
	"slices"
	"strings"

	"purgelab/impl/observe"
)

// The actions of a snapshot transfer. CommitElsewhere never appears in a trace: it is inferred
// for each op that a replica receives as part of a snapshot.
const (
	Compact         observe.Action = "Compact"
	OfferTransfer   observe.Action = "OfferTransfer"
	RefuseTransfer  observe.Action = "RefuseTransfer"
	StageManifest   observe.Action = "StageManifest"
	StageState      observe.Action = "StageState"
	CommitInstall   observe.Action = "CommitInstall"
	DropTransfer    observe.Action = "DropTransfer"
	ReclaimOld      observe.Action = "ReclaimOld"
	CopyState       observe.Action = "CopyState"
	CommitElsewhere observe.Action = "CommitElsewhere"
)

// transferRules are the rules for the events of a snapshot transfer. RefuseTransfer and ReclaimOld
// change nothing that the specification models, so they are not validated.
var transferRules = []Rule{
	{Action: Compact, Needs: words("op"),
		Local: words("op g ap st en"),
		Spec:  "Transfer!Compact", Code: "impl/replica: compactStep"},
	{Action: OfferTransfer, Needs: words("op term"), May: words("last boundary"),
		Group: words("r op l g b ap st en"),
		Spec:  "TransferGroup!OfferTransfer", Code: "impl/replica: serveSnapshot"},
	{Action: RefuseTransfer, Needs: words("kind"),
		Code: "impl/replica: fetchFailed"},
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
		Local: words("op"), Group: words("r"),
		Spec: "Transfer!DropTransfer", Code: "impl/replica: abandonFetch"},
	{Action: ReclaimOld,
		Code: "impl/replica: removeOldDirStep"},
	{Action: CopyState, Needs: words("op"),
		Local: words("op o g ap st en"), Group: words("r op g ap st en"),
		Code: "impl/replica: traceStartup"},
}

// resetTransferRules returns transferRules, adapted to the reset-record design. That design has no
// CopyState event. Its snapshots are identified not only by their last op, but also by the sender's
// generation and by the last op that the sender's purge removed.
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
