package main

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/output"
)

// A tableFile is a Markdown file for a command's generated table. The table replaces the section
// between two comments or, if the file has none and holds only an earlier table, the whole file:
//
//	<!-- begin: purgelab teeth --out notes.md -->
//	<!-- end -->
type tableFile struct {
	begin string // the start of the first comment
	whole string // a pattern that matches the generated text
}

const (
	markEnd   = "<!-- end -->"
	tableRows = `.*\n(\|.*\n)*\n`
)

var (
	teethFile    = tableFile{"<!-- begin: purgelab teeth --out ", `\| defect \| design \| breaks ` + tableRows + `Controls.*\n\n(- .*\n)*`}
	reasonsFile  = tableFile{"<!-- begin: purgelab teeth --reasons ", `\| defect \| reported classes` + tableRows + `\d+ of .*\n`}
	minimizeFile = tableFile{"<!-- begin: purgelab minimize --defects ", `\| defect \| design \| violated ` + tableRows + `\d+ of .*\n\nEach minimized .*\n\n([-*] .*\n)*`}
)

func (t tableFile) kind() output.Kind {
	pattern := t.whole + `(\z|<!-- purgelab )|(.*\n)*` + regexp.QuoteMeta(t.begin)
	return output.Beginning("a generated table, or a page with the line "+t.begin+"FILE -->", pattern).Commented(output.MarkupComment, "")
}

// write replaces the generated text of the named file with what change returns.
func (t tableFile) write(name string, change func(old string) string) error {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return &exitError{exitUsage, err}
	}
	lines := strings.Split(string(old), "\n")
	a := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, t.begin) })
	if a < 0 {
		return output.Write(name, t.kind(), output.Bytes(change(string(output.TrimChecksum(old)))))
	}
	z := slices.Index(lines[a:], markEnd)
	if z < 0 {
		return usageError("%s:%d: this section is not closed by %s", name, a+1, markEnd)
	}
	text := strings.TrimRight(change(strings.Join(lines[a:a+z], "\n")), "\n")
	text = strings.Join(lines[:a+1], "\n") + "\n\n" + text + "\n\n" + strings.Join(lines[a+z:], "\n")
	return output.Write(name, t.kind().WithoutChecksum(), output.Bytes(text)) // the rest of the page is the user's, and stays
}
