package behaviours

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// An adapter is a set of changes to a TLC model and its configuration. They restrict the model to
// steps that the Go replicas can be made to take, so that its counterexamples can be replayed on them.
type adapter struct {
	module string            // the SIM module to extend
	begins string            // the prefix of its Init, Next and View; the default is Sim
	fair   string            // the fairness condition of a liveness model
	set    string            // constants to add to the configuration
	other  map[string]string // constants to replace; an empty value removes one
	// led is the action constraint for models with a defect, and shows for those without. They
	// exclude shortest counterexamples that replicas cannot follow, or in which nothing is
	// observable.
	led   string
	shows string
	// large marks a liveness model whose whole state graph would take minutes. TLC checks it while it
	// explores, so the counterexample depends on the machine's speed.
	large bool
}

// adapters holds the changes that restrict a TLC model to steps that the Go replicas can take, so
// that its counterexamples can be replayed. The key is the file name of the model's TLA+ module.
var adapters = map[string]adapter{
	"MCOrderedLocal.tla":     {module: "SIMOrdered.tla", set: "Covered <- SimCovered"},
	"MCTransfer.tla":         {module: "SIMTransfer.tla", set: "Covered <- SimCovered\n Offered <- SimOffered", led: "Led", shows: "LedShowing", other: map[string]string{"Ops": "<- LedOps", "MaxOps": "= 4"}},
	"MCAdvance.tla":          {module: "SIMAdvance.tla", set: "Covered <- SimCovered"},
	"MCResetRecord.tla":      {module: "SIMResetRecord.tla", set: "SyncedTo <- SimSyncedTo\n Fitting <- SimFitting", led: "Led", shows: "Led"},
	"MCResetRecordGroup.tla": {module: "SIMResetRecordGroup.tla", shows: "Led", other: map[string]string{"Replicas": "= {r1, r2, r3}"}},
	"MCTransferReset.tla":    {module: "SIMTransferReset.tla", set: "SyncedTo <- SimSyncedTo\n Fitting <- SimFitting\n MayReplace = TRUE", led: "Led", shows: "LedShowing"},
	"MCAgreedLog.tla":        {module: "SIMAgreedLog.tla", led: "Led", set: "AckDurable <- LedAckDurable", other: map[string]string{"Persisted": "<- SimPersisted", "MaxLog": "= 3"}},
	// A new leader first appends an empty op.
	"MCOrderedGroup.tla": {module: "SIMOrderedGroup.tla", led: "Led", other: map[string]string{"Ops": "<- LedOps", "Reads": "<- LedReads", "MaxOps": "= 4", "MaxCrashes": "= 0"}},
	// A replica fetches a snapshot only after it has missed compacted ops.
	"MCTransferGroup.tla": {module: "SIMTransferGroup.tla", begins: "SimTransfer", led: "SimTransferLed", shows: "SimTransferLed", other: map[string]string{
		"Replicas": "= {r1, r2, r3}", "Ops": "<- LedTransferOps", "MaxOps": "= 3", "MaxCrashes": "= 2", "Reads": "<- LedReads",
		"MaxOffers": "", "MaxInstalls": "", "MayOffer": "", "MayAccept": "", "MayStep": "", "MayAsk": "<- SimMayAsk", "MayLead": "<- LedMayLead", "MayCrash": "<- LedMayCrash",
	}, set: "Holds <- SimHolds\n Lacks <- SimLacks\n Besides <- SimBesides\n SimShown <- TransferShown"},
	"MCTransferResetGroup.tla": {module: "SIMTransferResetGroup.tla", begins: "SimTransfer",
		other: map[string]string{"MaxInstalls": "", "MayOffer": "", "MayAccept": ""}, set: "Sizes = {1}\n MaxSeqs = 0\n SimShown <- TransferShown"},
	"MCLiveness.tla": {
		module: "SIMLiveness.tla", led: "LedLively", fair: "Fairly", set: "r3 = r3\n c1 = c1\n Asked <- GroupAsked\n MayLead <- MayLeadOn",
		other: map[string]string{"Replicas": "= {r1, r2, r3}", "Ops": "<- LivelyOps", "MayPropose": "<- MayGoOn", "MaxCrashes": "= 0"},
	},
	"MCRecovery.tla": {
		module: "SIMRecovery.tla", large: true, led: "LedLively", fair: "Fairly", set: "Owed <- SimOwed\n MaxLog = 0\n MaxLosses = 0\n MaxReplaced = 0\n MaxInc = 3",
		other: map[string]string{"Values": `= {"replicated", "empty"}`, "Replicated": `= {"replicated"}`, "Persisted": "<- SimPersisted", "MayAdd": "<- SimWants", "MayElect": "<- SimMayElect"},
	},
	"MCTransferLiveness.tla": {
		module: "SIMTransferLiveness.tla", begins: "SimTransfer", led: "LedLively", fair: "Fairly",
		set: "r3 = r3\n c1 = c1\n MaxIntent = 1\n Asked <- GroupAsked\n Holds <- SimHolds\n Lacks <- SimLacks\n Besides <- SimBesides\n SimShown <- TransferShown",
		other: map[string]string{
			"Replicas": "= {r1, r2, r3}", "Ops": "<- LivelyOps", "MayPropose": "<- MayGoOn", "MaxOps": "= 3", "MayAsk": "<- MayAskAmid", "MayLead": "<- MayNot", "MayCrash": "<- MayLeave",
			"MayAccept": "", "MayDrop": "<- MayNot", "MayLetGo": "",
		},
	},
}

// incarnationAdapters holds the changes that restrict a TLC model to steps that the Go replicas can
// replay, for models in which a partition starts new incarnations. For those models, an entry here
// overrides the one in the variable "adapters".
var incarnationAdapters = map[string]adapter{
	"MCOrderedGroup.tla": {
		module: "SIMOrderedGroupSuccession.tla", begins: "Succession", led: "LedBegins", shows: "LedForgets",
		set: "MayLosePower <- SimMayLosePower\n Votes <- SimVotes\n Lacks <- MemberLacks\n Owed <- SimOwed\n MayNumber <- SimMayNumber\n Left <- SimLeft\n SimShown <- MembersShown",
		other: map[string]string{
			"Ops": "<- LedOps", "Reads": "<- LedReads", "MaxOps": "= 4", "MaxCrashes": "= 3", "MayCrash": "<- MemberMayCrash", "MayRejoin": "<- SimMayRejoin",
		},
	},
	"MCTransferGroup.tla": {
		module: "SIMTransferGroupSuccession.tla", begins: "Begins", led: "LedOlder", shows: "LedOlder",
		set: "MayLosePower <- SimMayLosePower\n MayReturn <- LedMayReturn\n MayCompact <- MayNot\n Votes <- SimVotes\n Lacks <- BeginsLacks\n Owed <- SimOwed\n MayNumber <- SimMayNumber\n" +
			" Left <- SimLeft\n SyncedBy <- BeginsSyncedBy\n Holds <- SimHolds\n Besides <- SimBesides\n SimShown <- BeginsShown",
		other: map[string]string{
			"Replicas": "= {r1, r2, r3}", "Ops": "<- LedTransferOps", "MaxOps": "= 2", "MaxCrashes": "= 3", "Reads": "<- LedReads", "MaxOffers": "", "MaxInstalls": "",
			"MayOffer": "", "MayAccept": "", "MayStep": "", "MayAsk": "<- SimMayAsk", "MayLead": "<- LedMayLead", "MayCrash": "<- MemberMayCrash",
			"MayRejoin": "<- LedMayRejoin", "Persisted": "<- VolatileAll", "Offsets": "", "MaxBack": "", "MayBegin": "<- SimMayBegin",
		},
	},
}

// replicaModule is the template of the TLA+ module in which TLC looks for a counterexample to replay
// on a single Go replica. It extends one of the SIM*.tla modules, which allow only steps that the Go
// code can take.
//
// Counters, such as the number of crashes so far, bound the search. The module includes them in
// TLC's VIEW, so that states with different counts stay distinct.
const replicaModule = `---- MODULE Counterexample ----
EXTENDS %[1]s
CountedView == <<View, %[2]sView>>
CountedSpec == %[2]sInit /\ [][%[2]sNext /\ %[3]s]_<<vars, %[2]sView>> /\ %[4]s
====
`

// groupModule is the template of the TLA+ module in which TLC looks for a counterexample to replay on
// a group of Go replicas. It extends a module that allows only steps that the Go code can take. It
// adds the variable "shown", so that TLC prints the state that the replicas must have after each step.
const groupModule = `---- MODULE Counterexample ----
EXTENDS %[1]s
VARIABLE shown
CountedView == <<View, %[2]sView>>
CountedSpec == %[2]sInit /\ shown = SimShown /\ [][%[2]sNext /\ %[3]s /\ shown' = SimShown']_<<vars, %[2]sView, shown>> /\ %[4]s
====
`

// HoldsError reports that a model's properties hold in every execution that the Go replicas can
// reproduce, so TLC found no counterexample to replay.
type HoldsError struct{ Model string }

func (e *HoldsError) Error() string {
	return fmt.Sprintf("model %s has no counterexample that replicas can replay; choose a model that violates a property", e.Model)
}

// Drivable returns an error if the counterexamples of TLC model m cannot be replayed on the Go
// replicas, because the function Counterexample does not support the model's TLA+ module.
func Drivable(m models.Model) error {
	if _, ok := adapters[m.Module]; !ok && m.Module != contractModule {
		return &NotDrivableError{m.Name, m.Module, contractModule + " or one of " + strings.Join(slices.Sorted(maps.Keys(adapters)), ", ")}
	}
	return nil
}

// Counterexample returns a shortest replayable behaviour that violates a property of the
// model, and the property's name. For a liveness violation it returns the steps before the
// final loop repeats.
func Counterexample(ctx context.Context, tool tlc.Tool, spec string, m models.Model) (*Behaviour, string, error) {
	if err := Drivable(m); err != nil {
		return nil, "", err
	}
	at := adapters[m.Module]
	cfg, err := config.Read(tlc.Locate(spec, m.Cfg))
	if err != nil {
		return nil, "", fmt.Errorf("behaviours: model %s: %w", m.Name, err)
	}
	if m.Module == contractModule {
		return violation(ctx, tool, tlc.Options{Dir: spec, Module: m.Module, Config: m.Cfg}, m, contractHeader(cfg))
	}
	if x, ok := incarnationAdapters[m.Module]; ok && cfg.Value("Begins") == "TRUE" {
		at = x
	}
	h := modules[at.module]
	text, err := at.config(cfg, h.Replicas > 0)
	if err != nil {
		return nil, "", fmt.Errorf("behaviours: model %s: %s: %w", m.Name, m.Cfg, err)
	}
	dir, err := os.MkdirTemp("", "purgelab-counterexample-")
	if err != nil {
		return nil, "", fmt.Errorf("behaviours: %w", err)
	}
	defer os.RemoveAll(dir)
	module := replicaModule
	if h.Replicas > 0 {
		module = groupModule
	}
	led := at.led
	if m.Defect == "" {
		led = at.shows
	}
	module = fmt.Sprintf(module, strings.TrimSuffix(at.module, ".tla"), cmp.Or(at.begins, "Sim"), cmp.Or(led, "TRUE"), cmp.Or(at.fair, "TRUE"))
	for name, text := range map[string]string{"Counterexample.tla": module, "Counterexample.cfg": text} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o666); err != nil {
			return nil, "", fmt.Errorf("behaviours: %w", err)
		}
	}
	library, err := filepath.Abs(spec)
	if err != nil {
		return nil, "", fmt.Errorf("behaviours: %w", err)
	}
	o := tlc.Options{Dir: dir, Module: "Counterexample.tla", Config: "Counterexample.cfg", Library: []string{library}, LivenessLast: !at.large}
	return violation(ctx, tool, o, m, h)
}

// violation runs TLC and returns its counterexample and the violated property.
func violation(ctx context.Context, tool tlc.Tool, o tlc.Options, m models.Model, h Header) (*Behaviour, string, error) {
	o.Deadlock, o.Short = true, true
	res, err := tlc.Run(ctx, tool, o)
	switch {
	case err != nil:
		return nil, "", fmt.Errorf("behaviours: model %s: %w", m.Name, err)
	case res.Verdict == tlc.Pass:
		return nil, "", &HoldsError{m.Name}
	case res.Verdict != tlc.Fail || len(res.Trace) == 0: // a false assumption has no behaviour
		return nil, "", fmt.Errorf("behaviours: model %s: TLC: %v %s", m.Name, res.Verdict, res.Reason)
	}
	h.Model, h.Number = m.Name, 1
	b := &Behaviour{Header: h}
	for _, s := range res.Trace {
		if s.Back > 0 || len(s.State) == 0 {
			break // the rest repeats forever
		}
		b.add(actOf(s))
	}
	return b, res.Property, nil
}

// config rewrites a model's TLC configuration so that TLC explores only steps that the Go replicas
// can replay. For a replica group, it also limits symmetry reduction to the followers.
func (d *adapter) config(cfg config.File, group bool) (string, error) {
	for _, name := range slices.Sorted(maps.Keys(d.other)) {
		if _, ok := cfg.Constant(name); !ok {
			return "", fmt.Errorf("it does not set the constant %s", name)
		}
		if d.other[name] == "" {
			cfg = cfg.WithoutConstants(name)
		} else {
			cfg = cfg.Set(name, d.other[name])
		}
	}
	cfg = cfg.Set(config.Specification, "CountedSpec")
	if d.fair == "" { // liveness checking allows no view or symmetry
		cfg = cfg.Set(config.View, "CountedView")
		if group {
			cfg = cfg.Set(config.Symmetry, "Followers")
		}
	}
	if d.set != "" {
		cfg = cfg.With("CONSTANTS " + d.set)
	}
	return cfg.String(), nil
}

// actOf converts a step of a TLC counterexample to an Act. It omits ghost variables, which exist only
// to state properties.
func actOf(s tlc.Step) Act {
	last, _ := s.Lookup("last")
	a := parameters(last)
	a.State = map[string]any{}
	if shown, ok := s.Lookup("shown"); ok {
		a.State = plain(shown).(map[string]any)
		a.fill()
		return a
	}
	for _, x := range s.State {
		if x.Name != "last" && !strings.HasPrefix(x.Name, "ghost_") {
			a.State[x.Name] = plain(x.Value)
		}
	}
	a.fill()
	return a
}
