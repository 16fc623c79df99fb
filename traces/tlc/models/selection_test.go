package models

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/internal/config"
	"purgelab/traces/tlc"
)

// In each row of the table in spec/README.md, both models have the subject and the actions. One checks
// the property, and the other violates it. The header of one action names the Go function, which
// TestCommentsNameGoFunctions looks up.
func TestTableOfSubjects(t *testing.T) {
	list, err := Load(specDir)
	require.NoError(t, err)
	page := strings.ReplaceAll(readFile(t, filepath.Join(specDir, "README.md")), "`", "")
	for _, subject := range Subjects {
		row := regexp.MustCompile(`(?m)^\| ` + subject + ` \| \[[^|]+ \| (\w+): (.+) \| (\w+) \| (\S+) \| (\S+) \| (\S+) \|$`).FindStringSubmatch(page)
		require.NotNil(t, row, subject)
		module, actions, property, function := row[1], strings.Split(row[2], ", "), row[3], row[4]
		pair, err := Select(list, "full", row[5:])
		require.NoError(t, err)
		require.Equal(t, []string{ExpectPass, property}, []string{pair[0].Expect, pair[1].Expect})

		var functions []string
		for _, action := range actions {
			header := regexp.MustCompile(`(?s)\(\* ACTION ` + action + `\n.*?\*\)`).FindString(readFile(t, filepath.Join(specDir, module+".tla")))
			require.NotEmpty(t, header, "%s!%s", module, action)
			functions = append(functions, reGoReference.FindAllString(header, -1)...)
		}
		require.Contains(t, functions, function)
		for _, m := range pair {
			require.True(t, m.About(subject), m.Name)
			cfg := config.Parse(readFile(t, tlc.Locate(specDir, m.Cfg)))
			require.Contains(t, cfg.Names(), property, m.Name)
			dirs, root := searchPath(specDir, m.Module)
			read, err := namesRead(dirs, root, cfg)
			require.NoError(t, err)
			for _, action := range actions {
				require.True(t, read[action], "%s lacks %s", m.Name, action)
			}
		}
	}
	for _, m := range list {
		require.NotEmpty(t, m.Subjects, m.Name)
	}
	require.ErrorContains(t, checkWords("subject", "purge retries", Subjects), `subject "retries"`)
}

// Each link from spec/README.md into Purge.tla leads to the definition that it names.
func TestLinksIntoPurge(t *testing.T) {
	lines := strings.Split(readFile(t, filepath.Join(specDir, "Purge.tla")), "\n")
	links := regexp.MustCompile(`\[.(\w+).\]\(Purge.tla#L(\d+)\)`).FindAllStringSubmatch(readFile(t, filepath.Join(specDir, "README.md")), -1)
	require.NotEmpty(t, links)
	for _, link := range links {
		n, err := strconv.Atoi(link[2])
		require.NoError(t, err)
		require.Regexp(t, "^"+link[1]+`\b.*==`, lines[n-1])
	}
}

// A model that imports the module of a design is listed under some design, so --design leaves none of them out.
func TestModelsNameTheirDesigns(t *testing.T) {
	r, err := readRevision(specDir)
	require.NoError(t, err)
	for _, m := range r.models {
		extended := r.extendedBy(moduleName(m.Module))
		if strings.HasPrefix(m.Module, "iggy/") || strings.HasPrefix(m.Module, "nisshi/") {
			continue // these are other projects' designs
		}
		if slices.Contains(extended, "Ordered") || slices.Contains(extended, "OrderedGroup") {
			require.NotEmpty(t, m.Designs, m.Name)
		}
		for module, design := range map[string]string{"Advance": "advance", "ResetRecordState": "reset-record", "Primary": "in-place"} {
			require.True(t, m.Checks(design) || !slices.Contains(extended, module), "%s extends %s", m.Name, module)
		}
		require.True(t, m.Checks("in-place") || r.config(m).Value("InPlace") != "TRUE", m.Name)
	}
}
