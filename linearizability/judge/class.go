// Package judge reads and writes certificates. A certificate lists an order of operations
// that proves a history linearizable; docs/checking.md describes it.
//
// The package also declares Class, the type in which package check reports a class of
// package broker. Its other names are deprecated wrappers around the checker.
package judge

// Class names a kind of violation.
type Class string

// The classes that every log can show. Package broker has the full list.
const (
	LostAppend      Class = "lost append"
	Duplicate       Class = "duplicate"
	Gap             Class = "gap"
	PositionReused  Class = "position reused"
	WrongOrder      Class = "wrong order"
	StaleRead       Class = "stale read"
	PurgedReturned  Class = "purged message returned"
	OldBookmark     Class = "bookmark of an older generation used"
	FreshSkipped    Class = "fresh message skipped"
	BookmarkRewound Class = "bookmark rewound"
	StartBack       Class = "start moved back"
	LatestRegressed Class = "latest regressed"
	RetriedTwice    Class = "retry executed twice"
)
