// Package known reads, matches and writes lists of known failures. It knows neither how a log is tested nor how its
// failures are found.
//
// A line describes a bug by what stays when the log's calls change: the guarantee, the kind of fault, the request in
// which that falls, and what is lost or returns. It names no call and no file:
//
//	durable-removal; power-loss after deleteRecords; a completed removal is undone; only that removal; case delete-records-010
//
// failure.go says which failures a line covers, text.go has its syntax, and released.go the lines of earlier releases.
package known

import "slices"

// Fault is a kind of fault.
type Fault string

// The kinds of fault. Crash, PowerLoss and POSIXPowerLoss are the restarts.
const (
	NoFault   Fault = ""
	Crash     Fault = "crash" // also a power loss that has dropped nothing
	PowerLoss Fault = "power-loss"
	// POSIXPowerLoss has left a disk that POSIX allows and ext4 does not leave.
	POSIXPowerLoss Fault = "posix-power-loss"
	IOError        Fault = "io-error"
	JournalLoss    Fault = "journal-loss"
	FullDisk       Fault = "full-disk"
)

// restarts is ordered by strength. Each can leave every disk that those before it can.
var restarts = []Fault{Crash, PowerLoss, POSIXPowerLoss}

// strength returns 0 for a fault that is no restart.
func (f Fault) strength() int { return slices.Index(restarts, f) + 1 }

// Stronger returns the stronger of two restarts. NoFault is weaker than each.
func Stronger(a, b Fault) Fault {
	if b.strength() > a.strength() {
		return b
	}
	return a
}

// The details that say which messages are lost or return.
const (
	// OwnAppend is the batch of the request with the fault, and LaterAppends may include it.
	OwnAppend      = "only that append"
	LaterAppends   = "appends from that request on"
	LatestAppend   = "only the latest append"
	EarlierAppends = "also earlier appends"
	// These losses spare later messages. The first two begin with the first message that a removal should have kept.
	OneAtCutoff     = "one message beyond the cutoff"
	SeveralAtCutoff = "several messages beyond the cutoff"
	BeforeOthers    = "before messages that remain"

	OwnRemoval      = "only that removal"
	LaterRemovals   = "removals from that request on"
	LatestRemoval   = "only the latest removal"
	EarlierRemovals = "also earlier removals"
	EmptyMessage    = "an empty message"
	NeverAppended   = "never appended"
)

// milder maps a detail to those that the same bug shows in a shorter case, or with its fault at another place.
var milder = map[string][]string{
	LaterAppends:    {OwnAppend},
	LatestAppend:    {OwnAppend},
	EarlierAppends:  {LatestAppend, OwnAppend},
	SeveralAtCutoff: {OneAtCutoff},
	BeforeOthers:    {SeveralAtCutoff, OneAtCutoff},
	LaterRemovals:   {OwnRemoval},
	LatestRemoval:   {OwnRemoval},
	EarlierRemovals: {LatestRemoval, OwnRemoval},
	NeverAppended:   {EmptyMessage},
}

// AsOwn returns the detail that a harm has if its fault directly follows the latest request.
func AsOwn(detail string) string {
	switch detail {
	case LatestAppend:
		return OwnAppend
	case LatestRemoval:
		return OwnRemoval
	}
	return detail
}

// Failure describes a failure without its calls.
type Failure struct {
	Guarantee string
	// Symptom has the same words for every failure of its kind. Detail may be empty. It is one of this package's
	// constants, or another text that tells two bugs with one symptom apart, such as the log's error without its numbers.
	Symptom, Detail string

	Fault Fault
	// Request is the one word that names the request in which the fault falls, such as "append". It is empty for a
	// restart between requests. Without a fault, it names the request that fails.
	Request string
	// Acknowledged is set if that request has succeeded: before a restart, or despite an I/O error.
	Acknowledged bool
	// Then is the strongest restart between the fault and the failure, or NoFault.
	Then Fault
}

// covers reports whether the bug that a line describes would also cause f.
func (line Failure) covers(f Failure) bool {
	return line.hasSymptomOf(f) && line.coversDetail(f.Detail) && line.coversFaults(f)
}

func (line Failure) hasSymptomOf(f Failure) bool {
	return line.Guarantee == f.Guarantee && line.Symptom == f.Symptom
}

// HasFaultsOf reports whether both failures need the same faults in the same request.
func (line Failure) HasFaultsOf(f Failure) bool { return line.faultText() == f.faultText() }

func (line Failure) coversDetail(detail string) bool {
	return detail == "" || detail == line.Detail || slices.Contains(milder[line.Detail], detail)
}

func (line Failure) coversFaults(f Failure) bool {
	bothRestart := line.Fault.strength() > 0 && f.Fault.strength() > 0
	switch {
	case line.Then.strength() > f.Then.strength(): // the listed bug needs a further restart
		return false
	case bothRestart && line.Request == "" && f.Request != "": // the later restart may be all that f needs
		return line.Fault.strength() <= f.Then.strength()
	case line.Request != f.Request:
		return false
	case !bothRestart:
		return line.Fault == f.Fault && line.Acknowledged == f.Acknowledged
	case f.Acknowledged && !line.Acknowledged:
		// The listed bug ends before the reply. The reverse is covered, because a call that is added to the end of a
		// request lets a crash within it leave the disk of one after it.
		return false
	}
	return line.Fault.strength() <= Stronger(f.Fault, f.Then).strength()
}
