package main

import (
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"purgelab/internal/manual"
)

var (
	// linkForms match the forms of a link in Markdown: inline, a reference's definition, and HTML. Each captures the destination.
	linkForms = []*regexp.Regexp{
		regexp.MustCompile(`\]\(\s*(<[^>\n]*>|[^\s()]+)(?:\s+["'(][^\n]*?["')])?\s*\)`),
		regexp.MustCompile(`(?m)^[ >]*\[[^^\]\n][^\]\n]*\]:\s*(<[^>\n]*>|\S+)`),
		regexp.MustCompile(`(?i)<(?:a|img)\s[^>]*?\b(?:href|src)\s*=\s*("[^"]*"|'[^']*'|[^\s>]+)`),
	}
	// mention matches a page of the manual that code or prose names by its path from the root.
	mention = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/(?:reference/)?[\w-]+\.md)(?:#([\w-]+))?`)
	// sourcePath matches a code span that names a source file or a directory by its path from the root.
	sourcePath = regexp.MustCompile("`((?:cmd|impl|linearizability|model|spec|traces)/[\\w./-]+)`")
)

// link is a reference from one line of a file to a file or a directory of the tree.
type link struct {
	line   int
	shown  string // the path as it is written
	target string // relative to the root
	anchor string
	// followed is set for a Markdown link, and not for a path that the text only names.
	followed bool
}

// checkLinks reports the links and the named paths of a file that lead nowhere, and the links of the manual that lead to Go source.
func checkLinks(root string, files []string, name, text string) (out []finding) {
	report := func(l link, rule, problem string) {
		if f := (finding{name, l.line, rule, problem}); !slices.Contains(out, f) {
			out = append(out, f)
		}
	}
	for _, l := range findLinks(name, text) {
		file := filepath.Join(root, filepath.FromSlash(l.target))
		_, err := os.Stat(file)
		switch {
		case err != nil:
			report(l, "dead-link", "no file "+l.shown)
		case l.anchor != "" && strings.HasSuffix(file, ".md") && !slices.Contains(anchors(file), l.anchor):
			report(l, "dead-link", fmt.Sprintf("no heading #%s in %s", l.anchor, filepath.Base(file)))
		case l.followed && strings.HasPrefix(name, "docs/") && isGoSource(files, l.target):
			report(l, "source-link", l.shown+" is Go source, and no example: state the rule in the manual")
		}
	}
	return out
}

// findLinks returns the links of the file called name, without those that leave the tree.
func findLinks(name, text string) (links []link) {
	if strings.HasSuffix(name, ".md") {
		links, text = markdownLinks(name, text)
	}
	// Test scripts create their own files.
	if strings.HasSuffix(name, ".txtar") {
		return nil
	}
	for i, line := range strings.Split(text, "\n") {
		if strings.Contains(line, "docs/") {
			for _, m := range mention.FindAllStringSubmatch(line, -1) {
				links = append(links, link{line: i + 1, shown: m[1], target: m[1], anchor: m[2]})
			}
		}
		if strings.HasPrefix(name, "docs/") && strings.HasSuffix(name, ".md") {
			for _, m := range sourcePath.FindAllStringSubmatch(line, -1) {
				links = append(links, link{line: i + 1, shown: m[1], target: m[1]})
			}
		}
	}
	return links
}

// markdownLinks returns the links of a page, and its text with spaces in place of their destinations.
func markdownLinks(name, text string) (links []link, rest string) {
	blanked := []byte(text)
	for _, form := range linkForms {
		for _, m := range form.FindAllStringSubmatchIndex(text, -1) {
			from, to := m[2], m[3]
			copy(blanked[from:], strings.Repeat(" ", to-from))
			u, err := url.Parse(strings.Trim(text[from:to], `<>"'`))
			if err != nil || u.Scheme != "" || u.Host != "" {
				continue
			}
			target := path.Join(path.Dir(name), u.Path)
			if u.Path == "" {
				target = name
			} else if path.IsAbs(u.Path) { // GitHub resolves it from the root
				target = path.Join(".", u.Path)
			}
			links = append(links, link{1 + strings.Count(text[:from], "\n"), u.Path, target, u.Fragment, true})
		}
	}
	return links, string(blanked)
}

// isGoSource reports whether a path is a Go file that is no example, or a directory that has such a file below it.
// A directory with a README is not, because a reader who follows the link gets that page.
func isGoSource(files []string, target string) bool {
	if slices.Contains(files, path.Join(target, "README.md")) {
		return false
	}
	return slices.ContainsFunc(files, func(file string) bool {
		return strings.HasSuffix(file, ".go") && (file == target || strings.HasPrefix(file, target+"/")) && !isExample(file)
	})
}

// isExample reports whether a Go file is meant to be copied: an example of go doc, a sample program of the tests, or a
// program that accompanies a guide.
func isExample(file string) bool {
	withGuide := strings.HasPrefix(path.Dir(file), "docs/") && !strings.HasSuffix(file, "_test.go")
	return path.Base(file) == "example_test.go" || strings.Contains(file, "/testdata/") || withGuide
}

// anchors returns the anchors of a Markdown file's headings, as GitHub derives them. An
// unreadable file has none.
func anchors(file string) []string {
	text, _ := os.ReadFile(file)
	return manual.Anchors(string(text))
}
