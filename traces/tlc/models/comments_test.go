package models

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/tlc"
)

var update = flag.Bool("update", false, "rewrite the endings, and the definitions that the configurations quote")

// reBound matches a line of a configuration that replaces the ops or a bound.
var reBound = regexp.MustCompile(`(?m)^(    (?:Ops|May\w+) <- (\w+)).*$`)

// A configuration in models/ quotes the definitions of its ops and bounds, so that it shows by itself
// what the model explores.
func TestConfigurationsQuoteTheirBounds(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	for _, m := range list {
		path := tlc.Locate(specDir, m.Cfg)
		if filepath.Base(filepath.Dir(path)) != "models" {
			continue
		}
		bodies := definitionBodies(t, m)
		want := reBound.ReplaceAllStringFunc(readFile(t, path), func(line string) string {
			match := reBound.FindStringSubmatch(line)
			require.Contains(t, bodies, match[2], m.Name)
			return fmt.Sprintf(`%-38s \* %s`, match[1], inlined(bodies, match[2]))
		})
		if *update {
			require.NoError(t, os.WriteFile(path, []byte(want), 0o666))
		}
		require.Equal(t, want, readFile(t, path), "run 'go test ./traces/tlc/models -run %s -update'", t.Name())
	}
}

// definitionBodies returns the body of each definition that model m can name, in one line.
func definitionBodies(t *testing.T, m Model) map[string]string {
	bodies := map[string]string{}
	dirs, root := searchPath(specDir, m.Module)
	require.NoError(t, walkModules(dirs, root, extendedOnly, func(_, text string) {
		text, _, _ = strings.Cut(text, "\n====")
		units := append(reUnit.FindAllStringSubmatchIndex(text, -1), []int{len(text)})
		for i, u := range units[:len(units)-1] {
			if u[2] >= 0 {
				body, _, _ := strings.Cut(text[u[1]:units[i+1][0]], "\n----")
				bodies[text[u[2]:u[3]]] = strings.Join(strings.Fields(body), " ")
			}
		}
	}))
	return bodies
}

// reInnerBound matches a bound that another one builds on. Both give their parameter the same name.
var reInnerBound = regexp.MustCompile(`\b(MCMay\w+)(?:\(\w\))?`)

// inlined returns the body of the named definition, with the bodies of the bounds that it builds on.
func inlined(bodies map[string]string, name string) string {
	return reInnerBound.ReplaceAllStringFunc(bodies[name], func(use string) string {
		return "(" + inlined(bodies, reInnerBound.FindStringSubmatch(use)[1]) + ")"
	})
}
