package guards

import "strings"

const (
	noSample = "no sample trace depends on it"
	notDrawn = "no sampled behaviour depends on it"

	onlyExcusesMore = "dropping it only excuses more, and each mutant's counterexample lacks the other condition too"
)

// listed holds the mutations of the TLA+ specification that are known to survive all tests, each with
// the reason. An entry names the module, the definition, and a prefix of the mutated condition's text.
var listed = []struct{ module, name, text, why string }{
	{"AgreedLog", "Stop", "r \\notin down", "stopping a replica that is already down changes nothing"},
	{"CommitHint", "Replicate", "IsPrefix(Committed(m), ops)", "it matters only with three terms; commit-hint-terms then violates CommitsAgree, but exceeds the time limit"},
	{"Intent", "Ask", "g > intent", "every caller requests the next generation"},
	{"Space", "Durable", "m <= ckpt.applied", "dropping it only weakens the properties, and no mutant relies on a message that is not checkpointed"},
	{"SpaceGroup", "Install", "Serves(p)", "without it, an install reaches no further state, because it could have preceded the stop"},
	{"SpaceGroup", "InDoubt", "Own(Asked)[n]", onlyExcusesMore},
	{"SpaceGroup", "InDoubt", "IsMajority(", onlyExcusesMore},
	{"TransferResetGroup", "CommitInstall", "rep[r].up", "a replica would install the same snapshot after it restarts"},
	{"TransferResetGroup", "CommitInstall", "pull[r] # NoOffer", "NoOffer has op 0, so it is never newer than the replica"},
	{"TransferResetGroup", "CommitInstall", "n = pull[r].n", "neither the model nor a sample trace installs any other op"},
	// These may matter, but the sampled behaviours do not exercise them.
	{"SIMTransferGroup", "TransferDrivable", "\\E r \\in Replicas : shared[r] < commit", notDrawn},
	{"SIMTransferGroup", "TransferDrivable", "leader # {}", notDrawn},
	{"SIMTransferGroup", "TransferDrivable", "Running \\ leader # {}", notDrawn},
	{"SIMTransferGroup", "TransferDrivable", "~Resumable", notDrawn},
	{"SIMTransferResetGroup", "TransferDrivable", "\\E r \\in Replicas : rep[r].held < commit", notDrawn},
	{"SIMTransferGroupSuccession", "BeginsMayLosePower", "Voters # Replicas", notDrawn},
	// These may matter, but the sample traces do not exercise them.
	{"TraceAdvance", "TakeStageManifest", "stage = NoStage", "no sample trace starts a transfer during another one"},
	{"TraceResetRecord", "TruncatedToFront", "f.es[j].op <= E.f", noSample},
	{"TraceResetRecord", "TakePowerLoss", "Len(log) <= E.l", noSample},
	{"TraceResetRecord", "TakePowerLoss", "undone.reset.g = E.g", noSample},
	{"TraceResetRecord", "TakePowerLoss", "disk.back[k] = <<>>", noSample},
	{"TraceResetRecordGroup", "TakeBeginSequence", "~rep[E.r].up", noSample},
	{"TraceResetRecordGroup", "TakeBoot", "E.g = rep[E.r].gen", noSample},
	{"TraceResetRecordGroup", "TakeBoot", "E.ap <= rep[E.r].applied", noSample},
	{"TraceResetRecordGroup", "TakeAnswer", "rep[E.r].up", noSample},
	{"TraceResetRecordGroup", "TakeAnswer", "HasLed(E", noSample},
	{"TraceResetRecordGroup", "TakeBeginSequence", "cursor = Len(Events)", noSample},
}

// Why returns the known reason why no test detects mutation g of the TLA+ specification. It returns
// "" if g is not among the mutations that are expected to survive.
func Why(g *Guard) string {
	for _, l := range listed {
		if l.module == g.Module && l.name == g.Name && strings.HasPrefix(g.Text, l.text) {
			return l.why
		}
	}
	return ""
}
