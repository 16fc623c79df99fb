package vectors

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
)

var (
	// lineComment leaves out block comments, because their width may decide how the rest of their line is read.
	lineComment = regexp.MustCompile(`(?m)[ \t]*(\\\*.*)?\r?$`)
	imports     = regexp.MustCompile(`\b(?:EXTENDS|INSTANCE)\s+(\w+(?:\s*,\s*\w+)*)`)
	moduleName  = regexp.MustCompile(`\w+`)
)

// Fingerprint identifies all that a suite takes from a specification: its configuration, its module, and the modules that
// this one uses. Line comments and empty lines do not count.
func Fingerprint(spec fs.FS, suite string) (string, error) {
	hash, root := sha256.New(), "vectors/"+modules[suite]
	for i, files := 0, []string{root + ".cfg", root + ".tla"}; i < len(files); i++ {
		raw, err := fs.ReadFile(spec, files[i])
		if errors.Is(err, fs.ErrNotExist) && i > 1 { // a module of the other directory, or of TLC
			continue
		} else if err != nil {
			return "", fmt.Errorf("vectors: %w", err)
		}
		lines := strings.FieldsFunc(lineComment.ReplaceAllString(string(raw), ""), func(r rune) bool { return r == '\n' })
		text := strings.Join(lines, "\n")
		fmt.Fprintf(hash, "%s %q\n", files[i], text)
		for _, match := range imports.FindAllStringSubmatch(text, -1) {
			for _, name := range moduleName.FindAllString(match[1], -1) {
				if !slices.Contains(files, name+".tla") {
					files = append(files, name+".tla", "vectors/"+name+".tla")
				}
			}
		}
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:8]), nil
}
