package output

import (
	"bufio"
	"bytes"
	"io"
	"regexp"
)

// A Kind recognizes by their contents the files of one format that purgelab has written. It must also
// recognize those of earlier releases, or else repeating a command fails after an upgrade.
type Kind struct {
	Name    string // for errors, such as "a JUnit report of purgelab"
	Matches func(io.Reader) bool
	// Remedy, if set, ends the error for a file that does not match.
	Remedy string
}

// Claimed matches every file. It is for a file that --force gives up, or whose directory the command
// has found to be empty or its own.
var Claimed = Kind{Name: "a file", Matches: func(io.Reader) bool { return true }}

// Page matches the HTML reports. It is here because a run's directory holds one, and the simulator does not link their writer.
var Page = Beginning("a page of purgelab", `(?s)<!doctype html>\n<html lang="en">\n<head>\n.*?</title>\n<style>.*?--paper: #`)

// maxMatched limits the bytes that a pattern reads.
const maxMatched = 4 << 20

// Beginning returns the kind of files whose beginning matches a regular expression.
func Beginning(name, pattern string) Kind {
	return Kind{Name: name, Matches: func(r io.Reader) bool {
		return regexp.MustCompile(`\A(?:` + pattern + `)`).MatchReader(bufio.NewReader(io.LimitReader(r, maxMatched)))
	}}
}

// CopyOf returns the kind of files that hold exactly data.
func CopyOf(name string, data []byte) Kind {
	return Kind{Name: name, Matches: func(r io.Reader) bool {
		have, err := io.ReadAll(io.LimitReader(r, int64(len(data))+1))
		return err == nil && bytes.Equal(have, data)
	}}
}
