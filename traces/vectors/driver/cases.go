package driver

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/shipped"
)

// Files returns the files that the paths name. A directory stands for the cases in it.
func Files(paths []string) ([]string, error) {
	var files []string
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			files = append(files, path)
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		found := len(files)
		for _, e := range entries {
			if CaseName(e.Name()) != e.Name() {
				files = append(files, filepath.Join(path, e.Name()))
			}
		}
		if len(files) == found {
			return nil, fmt.Errorf("%s has no file named *%s or *%[2]s.gz", path, vectors.Extension)
		}
	}
	return files, nil
}

// CaseName returns the name of the case in a file.
func CaseName(file string) string {
	name := filepath.Base(file)
	for _, extension := range []string{vectors.Extension + ".gz", vectors.Extension} {
		if cut := len(name) - len(extension); cut > 0 && strings.EqualFold(name[cut:], extension) {
			return name[:cut]
		}
	}
	return name
}

// LoadShipped is Load for files that shipped.Files names.
func LoadShipped(files []string, wanted func(*vectors.Case) bool) (cases []play.Case, _ error) {
	for _, suite := range client.Suites {
		wants := func(quick bool) bool {
			return wanted(&vectors.Case{Suite: suite, Version: adapter.Version, Quick: quick})
		}
		chosen := slices.DeleteFunc(shipped.Files(suite), func(file string) bool { return !slices.Contains(files, file) })
		if len(chosen) == 0 || !wants(true) && !wants(false) {
			continue
		}
		err := shipped.Each(suite, !wants(false), func(file string, text io.Reader) error {
			if !slices.Contains(chosen, file) {
				return nil
			}
			c, err := vectors.Read(text, wanted)
			if err == nil && c.Steps != nil {
				cases = append(cases, play.Case{Name: CaseName(file), Case: c})
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return sortedByName(cases), nil
}

func sortedByName(cases []play.Case) []play.Case {
	slices.SortFunc(cases, func(a, b play.Case) int { return cmp.Compare(a.Name, b.Name) })
	return cases
}

// Load reads the wanted cases in some files, and sorts them by name. The function wanted sees each case
// before its steps are read.
func Load(files []string, wanted func(*vectors.Case) bool) ([]play.Case, error) {
	var cases []play.Case
	named := map[string]string{}
	for _, file := range files {
		c, err := vectors.ReadFile(file, func(c *vectors.Case) bool { return c.Version == adapter.Version && wanted(c) })
		if err != nil {
			return nil, err
		}
		if c.Version != adapter.Version {
			return nil, fmt.Errorf("%s is a case of version 1, which lists no guarantees: "+
				"run it with 'purgelab trace replay', or write version 2 with 'purgelab vectors generate'", file)
		}
		if c.Steps == nil {
			continue
		}
		name := CaseName(file)
		if other, taken := named[name]; taken {
			return nil, fmt.Errorf("%s and %s are both the case %s", other, file, name)
		}
		named[name] = file
		cases = append(cases, play.Case{Name: name, Case: c})
	}
	return sortedByName(cases), nil
}
