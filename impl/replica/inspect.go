package replica

import (
	"purgelab/impl/corrupt"
	"purgelab/impl/engine"
	"purgelab/impl/journal"
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/design"
	"purgelab/model/op"
)

// These functions examine the disk of a replica without starting it. They use only the
// identity, the design, the base and the directory of the Config.

// LastWord returns the recovery status that a replica would report to the metadata plane if it
// were sealed now.
func LastWord(cfg Config) (Standing, error) {
	dir := cfg.directory()
	return cfg.survey(&dir, dir.Load())
}

// PurgedTo returns the generation in the reset record of a reset-record replica, or 0.
func PurgedTo(c *Config) (op.Generation, error) {
	dir := c.directory()
	if err := dir.Load(); err != nil {
		return 0, publicError(err)
	}
	return design.PurgedTo(inspectOptions(&dir))
}

// Proved lists the bytes that later data proves to have been durable. If one of them is
// corrupted, the replica must detect that or no longer need it. Terms and votes are not listed.
func Proved(cfg *Config) ([]corrupt.Span, error) {
	dir := cfg.directory()
	if err := dir.Load(); err != nil {
		return nil, publicError(err)
	}
	spans, err := journal.Proved(dir.FS, dir.JournalPath(), dir.Identity)
	if err != nil {
		return nil, err
	}
	more, err := cfg.design().Storage.Proved(inspectOptions(&dir))
	return append(spans, more...), err
}

// inspectOptions locates the engine's files in the active data directory, without defects.
func inspectOptions(dir *datadir.Dir) engine.Options {
	return engine.Options{FS: dir.FS, Dir: dir.ActivePath(), Identity: dir.Identity}
}
