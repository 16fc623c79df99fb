package models

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// A module states the constants that it supports in an ASSUME, with the reason in the comment above it.
// TLC reports only the position of a false assumption, so this file quotes both from the module.

var (
	reFalseAssumption = regexp.MustCompile(`line (\d+), col \d+ to line (\d+), col \d+ of module (\w+)`)
	// reLastComment matches the block comment at the end of a text.
	reLastComment = regexp.MustCompile(`\(\*((?:[^*]|\*[^)])*)\*\)\n$`)
)

// describeAssumption turns TLC's report of a false assumption into a sentence that quotes the
// assumption. It returns the report itself if it cannot find the assumption in the modules of dirs.
func describeAssumption(dirs []string, report string) string {
	at := reFalseAssumption.FindStringSubmatch(report)
	files, err := moduleFiles(dirs)
	if at == nil || err != nil {
		return report
	}
	raw, err := os.ReadFile(files[at[3]])
	lines := strings.SplitAfter(strings.ReplaceAll(string(raw), "\r\n", "\n"), "\n")
	first, _ := strconv.Atoi(at[1])
	last, _ := strconv.Atoi(at[2])
	if err != nil || first < 1 || first > last || last > len(lines) {
		return report
	}
	text := fmt.Sprintf("module %s does not support these constants: line %d requires %s", at[3], first,
		strings.TrimPrefix(oneLine(strings.Join(lines[first-1:last], "")), "ASSUME "))
	if comment := reLastComment.FindStringSubmatch(strings.Join(lines[:first-1], "")); comment != nil {
		text += ". " + oneLine(comment[1])
	}
	return text
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
