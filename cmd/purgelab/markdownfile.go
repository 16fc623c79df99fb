package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/output"
)

// A tableFile is a Markdown file for a command's generated table. The table replaces the section
// between two comments or, if the file has none and holds only an earlier table, the whole file. Either ends with its checksum.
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
	return output.Beginning("a generated table, or a page with the line "+t.begin+"FILE -->", pattern).Commented(output.MarkupComment)
}

// A tablePage is the text of a tableFile. before and after are empty unless it has the two comments.
type tablePage struct{ before, generated, after string }

// read returns the page in a file, which need not exist. It returns an error unless the generated text may be replaced.
func (t tableFile) read(name string) (tablePage, error) {
	old, err := os.ReadFile(name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return tablePage{}, &exitError{exitUsage, err}
	}
	lines := strings.Split(string(old), "\n")
	a := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, t.begin) })
	if a < 0 {
		return tablePage{generated: string(old)}, output.Check(name, t.kind())
	}
	z := slices.Index(lines[a:], markEnd)
	if z < 0 {
		return tablePage{}, usageError("%s:%d: this section is not closed by %s", name, a+1, markEnd)
	}
	page := tablePage{before: strings.Join(lines[:a+1], "\n"), after: strings.Join(lines[a+z:], "\n")}
	if section := strings.TrimSpace(strings.Join(lines[a+1:a+z], "\n")); section != "" {
		page.generated = section + "\n"
		return page, t.kind().CheckText(fmt.Sprintf("the section at %s:%d", name, a+1), []byte(page.generated))
	}
	return page, nil
}

// prepare is prepareOutput for this kind of file.
func (t tableFile) prepare(flag, name string) error {
	if err := prepareOutput(flag, name, t.kind().WithoutChecksum()); err != nil || name == "" {
		return err
	}
	if _, err := t.read(name); err != nil {
		return usageError("--%s: %w", flag, err)
	}
	return nil
}

// write replaces the generated text of the named file with what change returns.
func (t tableFile) write(name string, change func(old string) string) error {
	page, err := t.read(name)
	if err != nil {
		return err
	}
	text := change(string(output.TrimChecksum([]byte(page.generated))))
	if page.before == "" {
		return output.Write(name, t.kind(), output.Bytes(text))
	}
	text = page.before + "\n\n" + t.kind().Seal(strings.TrimSpace(text)) + "\n" + page.after
	return output.Write(name, t.kind().WithoutChecksum(), output.Bytes(text)) // the rest of the page is the user's, and stays
}
