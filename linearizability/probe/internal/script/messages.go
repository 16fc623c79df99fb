package script

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"purgelab/model/op"
)

// maxRange limits the messages of a range such as m1..m100.
const maxRange = 10_000

// shortestRange is the number of consecutive messages from which a script prints a range.
const shortestRange = 8

var messageRange = regexp.MustCompile(`^m([0-9]{1,9})\.\.m([0-9]{1,9})$`)

func numbered(n int) op.Payload { return op.Payload("m" + strconv.Itoa(n)) }

// listMessages returns the words that name the messages of a step: one range if they are many and
// consecutively numbered, and otherwise each name.
func listMessages(names []op.Payload) (words []string) {
	consecutive, first := len(names) >= shortestRange && len(names) <= maxRange, 0
	for i, name := range names {
		if i == 0 {
			first, _ = strconv.Atoi(strings.TrimPrefix(string(name), "m")) // any other name fails the comparison
		}
		consecutive, words = consecutive && name == numbered(first+i), append(words, string(name))
	}
	if !consecutive {
		return words
	}
	if text := words[0] + ".." + words[len(words)-1]; messageRange.MatchString(text) {
		return []string{text}
	}
	return words
}

// expandRanges replaces each range among the arguments of a step with the names of its messages.
func expandRanges(args []string) (expanded []string, err error) {
	for _, arg := range args {
		match := messageRange.FindStringSubmatch(arg)
		if match == nil {
			expanded = append(expanded, arg)
			continue
		}
		first, _ := strconv.Atoi(match[1]) // the pattern rules out an error
		last, _ := strconv.Atoi(match[2])
		if last < first || len(expanded)+last-first >= maxRange {
			return nil, fmt.Errorf("the ranges of a step must ascend and name at most %d messages, unlike %s", maxRange, arg)
		}
		for n := first; n <= last; n++ {
			expanded = append(expanded, string(numbered(n)))
		}
	}
	return expanded, nil
}
