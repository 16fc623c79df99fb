package report

// LostWrites describes a power loss, and those of its dropped writes that a violation needs.
type LostWrites struct {
	Replica int   `json:"replica"`
	At      int64 `json:"at"`
	// Event names it, as in "a power loss of replica 2".
	Event string `json:"event"`
	// Trial is set if the power loss has hit a copy of the replica's disk.
	Trial  bool        `json:"trial"`
	Writes []LostWrite `json:"writes"`
	Lines  []LostLine  `json:"-"`
	// Calls holds the disk's calls around the writes, which the page shows on request.
	Calls []DiskCall `json:"-"`
}

// LostWrite is a dropped write, which the timeline marks.
type LostWrite struct {
	At    int64  `json:"at"`
	Label string `json:"label"`
	Text  string `json:"text"`
}

// LostLine is a named statement about lost writes, with the lines that locate it in the source.
type LostLine struct {
	Name, Text string
	Places     []string
}

// DiskCall is one call of a replica to its disk.
type DiskCall struct {
	At                 int64
	Label, Text, Place string
	// Dropped marks one of the lost writes. Omitted counts the calls before this one that are left out.
	Dropped bool
	Omitted int
}
