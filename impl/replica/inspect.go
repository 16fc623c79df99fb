package replica

import (
	"purgelab/impl/replica/internal/datadir"
	"purgelab/impl/replica/internal/design"
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/journal"
	"purgelab/model/op"
)

// These functions examine the disk of a replica without starting it. They use only the
// identity, the design, the base and the directory of the Config.

// LastWord reads a replica's disk and returns where its most up-to-date log ends, and whether that
// log is intact. The replica would report the same to the metadata plane if its incarnation ended
// now. The simulator uses it.
func LastWord(cfg Config) (Standing, error) {
	dir := cfg.directory()
	h, err := cfg.survey(&dir, dir.Load())
	return standingOf(h), err
}

// PurgedTo reads a replica's disk and returns the generation of the last purge recorded there, or 0
// if there was none. It applies only to the reset-record design, which records purges outside the
// log.
func PurgedTo(c *Config) (op.Generation, error) {
	dir := c.directory()
	if err := dir.Load(); err != nil {
		return 0, publicError(err)
	}
	return design.PurgedTo(inspectOptions(&dir))
}

// Proved lists the byte ranges on a replica's disk in which the simulator may inject corruption.
// They are provably fsynced, so damage cannot pass for a torn write: the replica must detect it,
// unless it no longer needs the data. Raft terms and votes are not listed.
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

// inspectOptions returns the options for accessing a replica's current message and bookmark files
// while its storage engine is closed. They enable no injected bugs.
func inspectOptions(dir *datadir.Dir) engine.Options {
	return engine.Options{FS: dir.FS, Dir: dir.ActivePath(), Identity: dir.Identity}
}
