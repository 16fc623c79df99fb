package known

import (
	"regexp"
	"strconv"
	"strings"
)

// Up to release 0.8.0, a list had one line for each failing call of each case:
//
//	delete-records-002 step 1: messages: a message is lost; fault power-loss in step 1 at fsync log
//
// Such a line names neither the request nor the messages, so it still matches by its case and its steps. Its call is ignored.

// Place is what such a line and a failure must have in common.
type Place struct {
	Case string
	// Step is that of the failure, and FaultStep that of its fault. The latter is 0 for a fault between steps.
	Step, FaultStep    int
	Guarantee, Symptom string
}

// ReleasedLine is a line in that format.
type ReleasedLine struct {
	Place
	// Fault is its name for the faults, such as "crash-then-power-loss". AtCall is set if it names a call.
	Fault  string
	AtCall bool
	Text   string
}

var releasedLine = regexp.MustCompile(`^(.+?) step (\d{1,9}): ([a-z-]+): (.+?); fault (\S+)(?: in step (\d{1,9}))?( at .+)?$`)

func parseReleased(text string) (_ ReleasedLine, ok bool) {
	fields := releasedLine.FindStringSubmatch(text)
	if fields == nil {
		return ReleasedLine{}, false
	}
	step, _ := strconv.Atoi(fields[2])
	faultStep, _ := strconv.Atoi(fields[6]) // 0 if the line has none
	return ReleasedLine{Place{fields[1], step, faultStep, fields[3], fields[4]}, fields[5], fields[7] != "", text}, true
}

// Covers reports whether the line covers a failure at its place, whose faults have the given name.
//
// Of the faults at calls that leave one disk, the list has only the first that its run has tried. A kill came first, so
// the line covers each of the others, and a kill only if it names one. varies is set if the log's calls differ from run
// to run, so that the list may lack even the kill.
func (l ReleasedLine) Covers(fault string, atCall, varies bool) bool {
	if !l.AtCall || !atCall {
		return l.Fault == fault
	}
	isKill := func(name string) bool { return strings.Split(name, "+")[0] == string(Crash) }
	return varies || isKill(l.Fault) || !isKill(fault)
}
