package probe

import (
	"flag"
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "rewrite the generated tables of "+trackRecordPage)

const trackRecordPage = "../../docs/bugs/README.md"

var (
	// generatedTable matches a table of the page, with the name of its kind of bug.
	generatedTable = regexp.MustCompile(`(?s)(<!-- ([a-z ]+): begin -->\n).*?(<!-- [a-z ]+: end -->)`)
	// ruleComment matches the comments that are no part of a bug's description.
	ruleComment = regexp.MustCompile(`^# (violations: |reads: |only with |only on |since |at least |release: )`)
	// releaseComment names the release of a server that does not tell the probe its name.
	releaseComment = regexp.MustCompile(`(?m)^# release: (.+)$`)
	// opening matches the words with which a description repeats its row's section and release.
	opening    = regexp.MustCompile(`^(?:A known limitation of|After a power loss on) [^:]+: (.)`)
	githubLink = regexp.MustCompile(`https://github\.com/\S+/(\d+)`)
)

// description returns the comments that follow the script's first line, without those that --known reads.
func (b *recordedBug) description() string {
	var lines []string
	for _, line := range strings.Split(b.Text, "\n")[1:] {
		if text, ok := strings.CutPrefix(line, "# "); ok && !ruleComment.MatchString(line) {
			lines = append(lines, text)
		}
	}
	return strings.Join(lines, " ")
}

func (b *recordedBug) isFixed() bool { return strings.Contains(b.Text, "\n# fixed in ") }

// kind returns the name of the generated table that lists the script, unless it has a row elsewhere.
func (b *recordedBug) kind() string {
	switch {
	case strings.Contains(b.Text, "\n# only on the FUSE disk\n"):
		return "fuse disk"
	case strings.HasPrefix(b.description(), "A known limitation of "):
		return "limitations"
	}
	return "other bugs"
}

func (b *recordedBug) link() string { return fmt.Sprintf("[%s](%s.txt)", b.File, b.File) }

// row returns the script's row of a generated table.
func (b *recordedBug) row(t *testing.T) string {
	release := strings.NewReplacer("nats-server", "NATS", "Apache Kafka", "Kafka").Replace(b.version)
	if named := releaseComment.FindStringSubmatch(b.Text); named != nil {
		release = named[1]
	}
	text := b.description()
	require.NotEmpty(t, text, "%s needs a row on the page, or a comment that states its harm", b.File)
	if m := opening.FindStringSubmatch(text); m != nil {
		text = strings.ToUpper(m[1]) + text[len(m[0]):]
	}
	text = githubLink.ReplaceAllString(strings.NewReplacer("*", `\*`, "|", `\|`).Replace(text), "[$1]($0)")
	return fmt.Sprintf("| %s | %s | %s |\n", release, text, b.link())
}

// The page lists each open bug: in a row that was written for it, or in one that is generated from its script.
func TestTrackRecordPageListsTheScripts(t *testing.T) {
	page := string(readFile(t, trackRecordPage))
	written, rows := generatedTable.ReplaceAllString(page, ""), map[string]string{}
	for _, b := range trackRecord(t) {
		hasRow := strings.Contains(written, b.link())
		require.False(t, hasRow && b.isFixed(), "the page lists the fixed bug %s, which its script should describe", b.File)
		if !hasRow && !b.isFixed() && path.Dir(b.File) == "." {
			rows[b.kind()] += b.row(t)
		}
	}
	generated := generatedTable.ReplaceAllStringFunc(page, func(table string) string {
		m := generatedTable.FindStringSubmatch(table)
		defer delete(rows, m[2])
		return m[1] + "| Release | Harm and conditions | Script |\n|---|---|---|\n" + rows[m[2]] + m[3]
	})
	require.Empty(t, rows, "the page has lost the marks of a table")
	if *update {
		require.NoError(t, os.WriteFile(trackRecordPage, []byte(generated), 0o644))
		return
	}
	require.Equal(t, generated, page, "run: go test ./linearizability/probe -run %s -update", t.Name())
}
