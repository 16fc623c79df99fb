package main

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
)

// topLevel are the only names that may stand at the root of the tree.
var topLevel = map[string]bool{
	"README.md": true, "ARCHITECTURE.md": true, "LICENSE": true, "Makefile": true,
	"go.mod": true, "go.sum": true, ".gitignore": true, ".gitattributes": true, ".python-version": true,
	".ci": true, ".vscode": true, "docs": true, "spec": true, "model": true, "impl": true,
	"linearizability": true, "traces": true, "cmd": true, "internal": true,
}

// specEmbed is the path of the only Go file allowed under spec/. That file embeds the TLA+
// specification in the program.
const specEmbed = "spec/embed.go"

// longest is the number of lines above which a Go file is to be divided.
const longest = 500

// named lists the patterns that no file may contain: a path on someone's machine, or the host of
// a package registry. They are assembled from pieces, because this file is checked too.
var named = []struct {
	rule string
	re   *regexp.Regexp
	why  string
}{
	{
		"local-path",
		regexp.MustCompile(`(^|[\s"'(=:,` + "`" + `])/(` + strings.Join([]string{"home", "root", "Users", "work", "tmp", "mnt", "private", "var/" + "folders"}, "|") + `)(/[A-Za-z0-9._-]|\b["'` + "`" + `])`),
		"names a path of one machine",
	}, {
		"registry-host",
		regexp.MustCompile(`(proxy|sum)\.` + `golang\.org|repo1?\.` + `maven\.|repo\.` + `maven\.apache|registry\.` + `npmjs|\bpypi\.` + `org|\bcrates\.` + `io\b|deb\.` + `debian\.org`),
		"names the host of a package registry",
	},
}

// listFiles lists the files of the tree, slash-separated and relative to
// root: what git tracks or would track, or, outside a repository, every file
// outside hidden directories other than .ci.
func listFiles(root string) ([]string, error) {
	var out []string
	if _, err := os.Stat(filepath.Join(root, ".git")); err == nil {
		cmd := exec.Command("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
		cmd.Dir = root
		raw, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("git ls-files: %w", err)
		}
		for name := range strings.SplitSeq(string(raw), "\x00") {
			if name == "" {
				continue
			}
			if _, err := os.Stat(filepath.Join(root, name)); errors.Is(err, fs.ErrNotExist) {
				continue // deleted, not yet committed
			}
			out = append(out, name)
		}
		sort.Strings(out)
		return out, nil
	}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		if d.IsDir() {
			if strings.HasPrefix(d.Name(), ".") && name != "." && name != ".ci" {
				return filepath.SkipDir
			}
			return nil
		}
		out = append(out, filepath.ToSlash(name))
		return nil
	})
	return out, err
}

// checkTree applies the rules about file names, lengths, links and forbidden text.
func checkTree(root string, files []string) ([]finding, error) {
	var out []finding
	strange := map[string]bool{}
	for _, name := range files {
		top, _, _ := strings.Cut(name, "/")
		if !topLevel[top] && !strange[top] {
			strange[top] = true
			out = append(out, finding{File: top, Rule: "top-level", Text: "not one of the fixed entries of the tree"})
		}
		if strings.HasPrefix(name, "spec/") && name != specEmbed && (strings.HasSuffix(name, ".go") || strings.HasSuffix(name, ".mod")) {
			out = append(out, finding{File: name, Rule: "spec-no-go", Text: "the only Go file of the specification is " + specEmbed})
		}
		body, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if err != nil {
			return nil, err
		}
		if bytes.IndexByte(body, 0) >= 0 {
			continue // not text
		}
		lines := strings.Split(string(body), "\n")
		if strings.HasSuffix(name, ".go") && len(lines)-1 > longest {
			out = append(out, finding{File: name, Rule: "file-length", Text: fmt.Sprintf("%d lines, want at most %d", len(lines)-1, longest)})
		}
		if name == "ARCHITECTURE.md" {
			out = append(out, checkCodeMap(name, lines)...)
		}
		// Samples of bad input to this program break its rules on purpose.
		if strings.HasPrefix(name, "cmd/lint/testdata/") {
			continue
		}
		out = append(out, checkLinks(root, files, name, string(body))...)
		for i, line := range lines {
			for _, n := range named {
				if hit := n.re.FindString(line); hit != "" {
					out = append(out, finding{name, i + 1, n.rule, fmt.Sprintf("%s: %q", n.why, strings.TrimSpace(hit))})
				}
			}
		}
	}
	return out, nil
}
