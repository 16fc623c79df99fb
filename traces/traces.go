package traces

import (
	"encoding/json"
	"fmt"

	"purgelab/impl/observe"
	"purgelab/model/op"
)

// Format and Version identify the file format in the header of every trace.
const (
	Format  = "purgelab-trace"
	Version = 1
)

// ExactVersion differs from Version in one point: a read that finds no bookmark, or no record at a timestamp, has
// offset -1 instead of 0.
const ExactVersion = 2

// ReplyVersion adds the events Reply and NoReply, one of which every write must have.
const ReplyVersion = 3

// RequestVersion is the version that the simulator and purgelabd write. A Commit has its whole request, so that the specification
// decides what it does. It also adds the events JournalSync, Skip and RequestPurge, and the replies to polls and registrations.
const RequestVersion = 4

// Header is the first line of a trace.
type Header struct {
	Format     string `json:"format"`
	Version    int    `json:"version"`
	Design     string `json:"design"`
	Replicas   int    `json:"replicas"`
	Partitions int    `json:"partitions"`
	// Variant lists the variants of the design, separated by commas. Messages and Bookmarks
	// are durability policies; empty means persisted.
	Variant   string `json:"variant,omitempty"`
	Messages  string `json:"messages,omitempty"`
	Bookmarks string `json:"bookmarks,omitempty"`
	// PurgeAck is as the flag --purge-ack; empty means applied.
	PurgeAck string `json:"purgeAck,omitempty"`
	// Sessions is the capacity of the session table, or 0 if it evicts nothing.
	Sessions int `json:"sessions,omitempty"`
	// Buffered says that replicas buffer writes in the process, so that a process crash can lose
	// what was not synced.
	Buffered bool `json:"buffered,omitempty"`
	// Stores are the replicas that keep their messages in a database, not in segment files.
	Stores []int `json:"stores,omitempty"`
	// Unrecorded are the replicas whose events the trace lacks, in ascending order. Their fsyncs are taken on trust.
	Unrecorded []int `json:"unrecorded,omitempty"`
	// Silent lists the kinds of silent disk corruption that the run injected. The specification
	// does not model them, so a rejected Boot then makes the trace undecided instead of failed.
	Silent []string `json:"silent,omitempty"`
	// Events is the number of events, which lets Read detect a truncated file. 0 means unknown.
	Events int `json:"events,omitempty"`
	// Replay is the command that repeats the run.
	Replay string `json:"replay,omitempty"`
	// Settings are the run's settings. Validation ignores them; Cover reads the seed.
	Settings json.RawMessage `json:"settings,omitempty"`
}

// Line is an event with its line number.
type Line struct {
	Number int `json:"line"`
	observe.Event
}

// Trace is a parsed trace file.
type Trace struct {
	Name   string // the file name, for messages
	Header Header
	Lines  []Line
}

// The names of the trace actions that several purge designs share.
const (
	Materialize      observe.Action = observe.Materialize
	PurgeBegin       observe.Action = observe.PurgeBegin
	PurgeSwitch      observe.Action = observe.PurgeSwitch
	PurgeComplete    observe.Action = observe.PurgeComplete
	PurgeDuplicate   observe.Action = observe.PurgeDuplicate
	Checkpoint       observe.Action = observe.Checkpoint
	Reclaim          observe.Action = observe.Reclaim
	ProcessCrash     observe.Action = observe.ProcessCrash
	PowerLoss        observe.Action = observe.PowerLoss
	Boot             observe.Action = observe.Boot
	Serve            observe.Action = observe.Serve
	BecomeLeader     observe.Action = observe.BecomeLeader
	Commit           observe.Action = observe.Commit
	Answer           observe.Action = observe.Answer
	Rejoin           observe.Action = observe.Rejoin
	ChangeMembers    observe.Action = observe.ChangeMembers
	MaterializeFails observe.Action = observe.MaterializeFails
	Joined           observe.Action = observe.Joined
	Shutdown         observe.Action = observe.Shutdown
	NewIncarnation   observe.Action = observe.NewIncarnation
)

// Level is the scope of a validation: one replica and its disk, or all replicas of a partition.
type Level string

const (
	Local Level = "local"
	Group Level = "group"
)

// Piece holds the events of one replica, or of one replica group, that TLC validates independently
// of the rest of the trace.
type Piece struct {
	Level     Level
	Partition op.Partition
	Replica   int // 0 for a group piece
	Replicas  int // the size of the partition's group
	// For a local piece, Incarnation is the replica's incarnation, or 0 for the first, and Member
	// counts how often it has rejoined in that incarnation.
	Incarnation op.Incarnation
	Member      int
	Lines       []Line
}

// MarshalText describes which part of a trace p is, such as "partition 0, replica 2". JSON reports
// thus show this short name instead of all of p's events.
func (p Piece) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

func (p Piece) String() string {
	if p.Level == Local {
		text := fmt.Sprintf("partition %d, replica %d", p.Partition, p.Replica)
		if p.Incarnation > 0 {
			text += fmt.Sprintf(" in incarnation %d", p.Incarnation)
		}
		if p.Member > 0 {
			text += fmt.Sprintf(" as member %d", p.Member+1)
		}
		return text
	}
	return fmt.Sprintf("partition %d, all replicas", p.Partition)
}
