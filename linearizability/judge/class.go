// Package judge reads and writes certificates. A certificate lists an order of operations
// that proves a history linearizable; certificate.go describes its format.
//
// The package also declares Class, the type with which package check names a kind of violation. Its
// other names are deprecated wrappers around the checker.
package judge

import "purgelab/model/broker"

// Class names a kind of violation.
type Class string

// These are the kinds of violation that the checker can report for any log broker, whatever its
// semantics. Package broker has the full list.
const (
	LostAppend      = Class(broker.LostAppend)
	Duplicate       = Class(broker.Duplicate)
	Gap             = Class(broker.Gap)
	PositionReused  = Class(broker.PositionReused)
	WrongOrder      = Class(broker.WrongOrder)
	StaleRead       = Class(broker.StaleRead)
	PurgedReturned  = Class(broker.PurgedReturned)
	OldBookmark     = Class(broker.OldBookmark)
	FreshSkipped    = Class(broker.FreshSkipped)
	BookmarkRewound = Class(broker.BookmarkRewound)
	StartBack       = Class(broker.StartBack)
	LatestRegressed = Class(broker.LatestRegressed)
	RetriedTwice    = Class(broker.RetriedTwice)
)
