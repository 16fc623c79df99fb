package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	// link matches the target of a Markdown link within the tree: a file, an anchor or both.
	link = regexp.MustCompile(`\]\(([^)#: ]*)(?:#([^)]*))?\)`)
	// mention matches a page of the manual that code or prose names by its path from the root.
	mention = regexp.MustCompile(`(?:^|[^\w/]|\.\./)(docs/[\w-]+\.md)(?:#([\w-]+))?`)

	heading     = regexp.MustCompile(`^#+ (.*)`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// deadLinks checks one line of the file called name. It describes each link, and each mention of a
// documentation page, that points to a missing file or heading.
func deadLinks(root, name, line string) []string {
	var out []string
	check := func(shown, file, anchor string) {
		file = filepath.Join(root, filepath.FromSlash(file))
		problem := ""
		if _, err := os.Stat(file); err != nil {
			problem = "no file " + shown
		} else if anchor != "" && strings.HasSuffix(file, ".md") && !slices.Contains(anchors(file), anchor) {
			problem = fmt.Sprintf("no heading #%s in %s", anchor, filepath.Base(file))
		}
		if problem != "" && !slices.Contains(out, problem) {
			out = append(out, problem)
		}
	}
	if strings.HasSuffix(name, ".md") {
		for _, m := range link.FindAllStringSubmatch(line, -1) {
			file := name
			if m[1] != "" {
				file = path.Join(path.Dir(name), m[1])
			}
			check(m[1], file, m[2])
		}
		line = link.ReplaceAllString(line, "]")
	}
	// Test scripts create their own files.
	if !strings.HasSuffix(name, ".txtar") && strings.Contains(line, "docs/") {
		for _, m := range mention.FindAllStringSubmatch(line, -1) {
			check(m[1], m[1], m[2])
		}
	}
	return out
}

// anchors returns the anchors of a Markdown file's headings, as GitHub derives them. An
// unreadable file has none.
func anchors(file string) []string {
	text, _ := os.ReadFile(file)
	var out []string
	inCode := false
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
		}
		if m := heading.FindStringSubmatch(line); m != nil && !inCode {
			words := punctuation.ReplaceAllString(strings.ToLower(m[1]), "")
			out = append(out, strings.ReplaceAll(words, " ", "-"))
		}
	}
	return out
}
