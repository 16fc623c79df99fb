package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/internal/cmdline"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/shipped"
)

// This file chooses the cases of "purgelab vectors run".

// files returns the files of the chosen cases.
func (f *vectorsRun) files(paths []string) ([]string, error) {
	written := writtenCaseNames()
	if len(f.cases) > 0 && len(paths) == 0 && !slices.ContainsFunc(f.cases, func(name string) bool { return !slices.Contains(written, name) }) {
		return nil, nil
	}
	files, place, err := f.allFiles(paths)
	if err != nil {
		return nil, usageError("%w; 'purgelab vectors generate' writes the cases", err)
	}
	names := make([]string, len(files))
	for i, file := range files {
		names[i] = driver.CaseName(file)
	}
	for _, name := range f.cases {
		if !slices.Contains(names, name) && !slices.Contains(written, name) {
			return nil, usageError("--case %q: there is no such case in %s%s", name, place, caseHint(name, names, written))
		}
	}
	return slices.DeleteFunc(files, func(file string) bool {
		return len(f.cases) > 0 && !slices.Contains(f.cases, driver.CaseName(file))
	}), nil
}

// allFiles returns the files that the paths name, and describes their place. Without paths, those are the files in
// defaultVectors if that directory exists, and otherwise the shipped ones.
func (f *vectorsRun) allFiles(paths []string) (files []string, place string, err error) {
	if info, absent := os.Stat(defaultVectors); len(paths) == 0 && (absent != nil || !info.IsDir()) {
		for _, suite := range client.Suites {
			files = append(files, shipped.Files(suite)...)
		}
		f.read = driver.LoadShipped
		return files, "the built-in suites", nil
	}
	if len(paths) == 0 {
		paths = []string{defaultVectors}
	}
	files, err = driver.Files(paths)
	return files, strings.Join(paths, ", "), err
}

// load returns the cases to run, by suite.
func (f *vectorsRun) load(files []string, declared client.Declaration) ([][]play.Case, error) {
	names := declared.Suites
	if f.suite.value != "" {
		if !slices.Contains(names, f.suite.value) {
			return nil, usageError("--suite %s: the adapter supports only %s", f.suite.value, strings.Join(names, " and "))
		}
		names = []string{f.suite.value}
	}
	hasSuite := false
	all, err := f.read(files, func(c *vectors.Case) bool {
		hasSuite = hasSuite || slices.Contains(names, c.Suite)
		return slices.Contains(names, c.Suite) && (c.Quick || !f.quick && !f.smoke)
	})
	if err != nil {
		return nil, usageError("%w", err)
	}
	if !hasSuite && len(files) > 0 {
		generate := cmdline.New("vectors", "generate").Flag("suite", names[0]).Flag("out", filepath.Dir(files[0]))
		return nil, usageError("no chosen case belongs to the adapter's suite %s; write its cases with: %s", names[0], generate)
	}
	if len(all) == 0 && len(files) > 0 {
		return nil, usageError("--quick and --smoke run only the short cases, and no chosen case of the suite %s is one", strings.Join(names, " or "))
	}
	var suites [][]play.Case
	for _, name := range client.Suites {
		cases := slices.DeleteFunc(slices.Clone(all), func(c play.Case) bool { return c.Suite != name })
		if slices.Contains(names, name) {
			cases = append(cases, f.writtenCases(name, declared, len(cases) > 0)...)
		}
		if len(cases) > 0 {
			suites = append(suites, cases)
		}
	}
	for _, name := range f.cases {
		runs := slices.ContainsFunc(slices.Concat(suites...), func(c play.Case) bool { return c.Name == name })
		if !runs && slices.Contains(writtenCaseNames(), name) {
			return nil, usageError("--case %s: its suite is not chosen, or the adapter lacks a feature that it needs", name)
		}
	}
	return suites, nil
}

// writtenCases returns the chosen ones among the cases that the driver writes itself. Without --case, those on several
// segments accompany a suite's files.
func (f *vectorsRun) writtenCases(suite string, declared client.Declaration, hasFiles bool) []play.Case {
	onSegments, onAFullDisk := play.WrittenCases(suite, declared)
	if len(f.cases) == 0 && hasFiles {
		return onSegments
	}
	return slices.DeleteFunc(slices.Concat(onSegments, onAFullDisk), func(c play.Case) bool { return !slices.Contains(f.cases, c.Name) })
}

// writtenCaseNames lists those cases for an adapter with every feature.
func writtenCaseNames() (names []string) {
	for _, suite := range client.Suites {
		for _, c := range slices.Concat(play.WrittenCases(suite, client.Declaration{Features: adapter.Features()})) {
			names = append(names, c.Name)
		}
	}
	return names
}
