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

// LastWord returns the recovery status that a replica would report if the metadata plane ended its
// incarnation now.
func LastWord(cfg Config) (Standing, error) {
	dir := cfg.directory()
	return cfg.survey(&dir, dir.Load())
}

// PurgedTo returns the generation of the last purge on the disk of a replica of the reset-record
// design, or 0 if there was none.
func PurgedTo(c *Config) (op.Generation, error) {
	dir := c.directory()
	if err := dir.Load(); err != nil {
		return 0, publicError(err)
	}
	return design.PurgedTo(inspectOptions(&dir))
}

// Proved lists the byte ranges on a replica's disk that are known to be durable. If one of them is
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
