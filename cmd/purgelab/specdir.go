package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"purgelab/spec"
	"purgelab/traces/tlc"
	"purgelab/traces/tlc/models"
)

// addSpecFlag gives cmd the flag --spec, which specDir reads.
func addSpecFlag(cmd *cobra.Command) {
	cmd.Flags().String("spec", "", "read the specification from `DIR` (default: spec/ of the enclosing checkout, else the built-in copy)")
	_ = cmd.MarkFlagDirname("spec") // fails only for an unknown flag
}

// specDir returns the absolute path of the specification that cmd uses: --spec, else
// spec/ of the enclosing checkout, else the embedded copy unpacked into the cache. It
// reports the first two on standard error, so call it once per command.
func specDir(cmd *cobra.Command) (string, error) {
	dir, origin, err := resolveSpec(cmd)
	if err != nil {
		return "", &exitError{exitUsage, err}
	}
	if origin != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "using the specification in %s (%s)\n", relativeToWorkDir(dir), origin)
	}
	return dir, nil
}

const originCheckout = "checkout"

// resolveSpec locates the specification as specDir does, but prints nothing. origin says why dir
// was chosen, and is empty for the copy embedded in the binary.
func resolveSpec(cmd *cobra.Command) (dir, origin string, err error) {
	if f := cmd.Flags().Lookup("spec"); f != nil && (f.Changed || f.Value.String() != "") {
		dir, origin = f.Value.String(), "--spec"
		if !f.Changed {
			origin = "it contains the configuration"
		}
		if _, err := os.Stat(filepath.Join(dir, models.Manifest)); err != nil {
			return "", "", fmt.Errorf("--spec %q: not a specification directory ('purgelab spec export DIR' creates one): %w", dir, err)
		}
		dir, err = filepath.Abs(dir)
		return dir, origin, err
	}
	if root, err := models.Root(); err == nil {
		return filepath.Join(root, "spec"), originCheckout, nil
	}
	dir, err = builtInSpec()
	return dir, "", err
}

// builtInSpec unpacks the embedded specification into the cache, and returns its directory.
func builtInSpec() (string, error) {
	cache, err := tlc.CacheDir()
	if err != nil {
		return "", err
	}
	dir, err := models.Unpack(spec.Files, cache)
	if err != nil {
		return "", fmt.Errorf("%w (set PURGELAB_CACHE to a writable directory)", err)
	}
	return dir, nil
}

// relativeToWorkDir shortens a path that lies below the working directory.
func relativeToWorkDir(path string) string {
	if wd, err := os.Getwd(); err == nil {
		if rel, err := filepath.Rel(wd, path); err == nil && filepath.IsLocal(rel) {
			return rel
		}
	}
	return path
}

// loadSpec returns the specification's directory and the TLC models that its manifest lists.
func loadSpec(cmd *cobra.Command) (dir string, list []models.Model, err error) {
	if dir, err = specDir(cmd); err != nil {
		return "", nil, err
	}
	if list, err = models.Load(dir); err != nil {
		return "", nil, &exitError{exitUsage, err}
	}
	return dir, list, nil
}
