package config

import (
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/result"
)

// WithPrivateLogs returns options whose runs, in o.Out and below it, keep their logs in one private directory.
// It keeps the directory that an enclosing search has chosen.
func WithPrivateLogs(o Options) Options {
	if o.private == nil {
		o.private = output.ExclusiveBeside(o.Out, o.Force)
	}
	return o
}

// LogsRoot returns the directory that holds LogsDir, and the logs of the runs below Out. A run in a temporary
// directory keeps its logs there.
func (o *Config) LogsRoot() string {
	dir, _ := o.logsRoot() // Claim has reported the error
	return dir
}

func (o *Config) logsRoot() (string, error) {
	if o.ShareLogs || o.private == nil {
		return o.Out, nil
	}
	return o.private.Mirror(o.Out)
}

// LogsDir returns the directory for the nodes' configurations, and for what the user's programs print during the run in Out.
func (o *Config) LogsDir() string { return filepath.Join(o.LogsRoot(), result.LogsDir) }

// Claim calls result.Claim for Out, and makes LogsDir an empty directory.
func (o *Config) Claim(force bool) error {
	if err := result.Claim(o.Out, force); err != nil {
		return err
	}
	root, err := o.logsRoot()
	if err != nil {
		return err
	}
	return result.ClaimLogs(root)
}

// Remove removes the files and the logs of the run in Out.
func (o *Config) Remove() error {
	if err := result.Remove(o.LogsRoot()); err != nil {
		return err
	}
	return result.Remove(o.Out)
}
