package output

import (
	"bufio"
	"bytes"
	"io"
	"regexp"
)

// A Kind recognizes by their contents the files of one format that purgelab has written. It must also
// recognize those of earlier releases, so that --force replaces them.
type Kind struct {
	Name    string // for errors, such as "a JUnit report of purgelab"
	Matches func(io.Reader) bool
	// Remedy, if set, ends the error for a file that does not match.
	Remedy string
	// Unforceable is set if the caller has no flag --force.
	Unforceable bool

	// listed is set if the file's checksum is in ChecksumsFile, unless it is in a comment.
	listed bool
	// comment is the format of a comment; see Commented.
	comment string
}

// Commented returns a kind whose files end with their checksum, so that they need no other file beside them. format makes
// a comment of a sentence, as "# %s" does.
func (k Kind) Commented(format string) Kind {
	k.listed, k.comment = false, format
	return k
}

// WithoutChecksum returns a kind for files whose edits need no protection, because the command only appends to them,
// checks the part that it replaces, or replaces them only with --force.
func (k Kind) WithoutChecksum() Kind {
	k.listed, k.comment = false, ""
	return k
}

// The formats of comments.
const (
	MarkupComment = "<!-- %s -->" // in HTML, XML and Markdown
	LineComment   = "# %s"
)

// Claimed matches every file, also an edited one. It is for a file that --force gives up, or whose directory the
// command has found to be empty.
var Claimed = Kind{Name: "a file", Matches: func(io.Reader) bool { return true }}

// Unedited matches every file that has not been edited. It is for a file whose directory the command has found to be its own.
var Unedited = Matching(Claimed.Name, Claimed.Matches)

// Sealed returns the kind of text files that have no fixed beginning, and are recognized only by the comment with their checksum.
func Sealed(name string) Kind {
	return Beginning(name, `(?s).*# `+checksumSentence).Commented(LineComment)
}

// Page matches the HTML reports. It is here because a run's directory holds one, and the simulator does not link their writer.
var Page = Beginning("a page of purgelab", `(?s)<!doctype html>\n<html lang="en">\n<head>\n.*?</title>\n<style>.*?--paper: #`).
	Commented(MarkupComment)

// maxMatched limits the bytes that a pattern reads.
const maxMatched = 4 << 20

// Matching returns the kind of files that a function recognizes, and that have not been edited.
func Matching(name string, matches func(io.Reader) bool) Kind {
	return Kind{Name: name, Matches: matches, listed: true}
}

// Beginning returns the kind of files whose beginning matches a regular expression, and that have not been edited.
func Beginning(name, pattern string) Kind {
	return Matching(name, func(r io.Reader) bool {
		return regexp.MustCompile(`\A(?:` + pattern + `)`).MatchReader(bufio.NewReader(io.LimitReader(r, maxMatched)))
	})
}

// CopyOf returns the kind of files that hold exactly data.
func CopyOf(name string, data []byte) Kind {
	return Kind{Name: name, Matches: func(r io.Reader) bool {
		have, err := io.ReadAll(io.LimitReader(r, int64(len(data))+1))
		return err == nil && bytes.Equal(have, data)
	}}
}
