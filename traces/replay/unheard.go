package replay

import (
	"errors"
	"slices"

	"purgelab/impl/meta"
	"purgelab/impl/replica"
)

// This file is about a member that was down when an incarnation began. Only a plane with a
// defect does not wait for it.

// up are the members that run.
func (g *group) up() []*member {
	return slices.DeleteFunc(slices.Clone(g.members[1:]), func(m *member) bool { return m.r == nil })
}

// reportsLate has such a member say what it holds of the incarnation that it was in, and
// prepares it to go on from what the plane names after that.
func (m *member) reportsLate() error {
	cfg, p := *m.unheard, m.g.plane
	cfg.FS, cfg.BootID, cfg.Sink, m.unheard = m.disk.FS(), 1+m.losses, nil, nil
	r, err := replica.Open(cfg)
	if err == nil {
		_, err = r.Step(replica.Input{Seal: true})
	}
	if err != nil {
		return &stopped{m.id, err}
	}
	is := standing(r.Standing())
	is.Machine = m.id
	if err := errors.Join(r.Release(), p.ask(&meta.Request{Kind: meta.ReportStanding, Incarnation: cfg.Incarnation, Standing: &is})); err != nil {
		return err
	}
	return m.follows(cfg)
}
