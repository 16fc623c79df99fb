package sim

import (
	"fmt"
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// Few runs end an incarnation while a replica is in the middle of a recovery. With Options.RareProbes, a trial seal asks
// a copy of the disk for the report that the replica would then make, and evidence.go checks it. Trials follow a
// restart, a snapshot install and each stage of a rejoin. The run itself is not affected.

// sealPoint is a kind of situation for a trial seal. A run tries only the first of each kind.
type sealPoint struct {
	after                              observe.Action
	voter, copying, inherited, damaged bool
}

// sealTrial says what happens to the copy of a disk before it is sealed.
type sealTrial struct {
	name                              string
	corruptMember, losePower, restart bool
}

var (
	plainSeal         = sealTrial{name: "a seal"}
	sealWithoutMember = sealTrial{name: "corruption of the member record and a seal", corruptMember: true}
	// A machine that has lost data must not forget that in a second failure.
	secondFailures = []sealTrial{
		{name: "a power loss, a restart and a seal", losePower: true, restart: true},
		{name: "corruption of the member record, a restart and a seal", corruptMember: true, restart: true},
	}
)

// trySeals makes the trial seals that are due for machine m's replica of partition h.
func (c *Cluster) trySeals(m *machine, h int) {
	x, v := &m.members[h].evidence, m.members[h].Replica.View()
	l := x.current()
	l.follow(&v, m.damages)
	point := sealPoint{after: x.due, voter: l.voter, copying: v.Copying, inherited: len(x.ledgers) > 1, damaged: m.damages > 0}
	x.due = ""
	if !c.o.RareProbes || c.now == 0 || v.Sealed || c.sealsTried[point] {
		return
	}
	c.sealsTried[point] = true
	log := c.trySeal(m, h, plainSeal).Evidence
	if point.after == "CommitInstall" || point.after == "Joined" { // the log has moved to another directory
		if found := c.trySeal(m, h, sealWithoutMember).Evidence; log.Above(found) {
			err := fmt.Errorf("it does not offer its readable log, which ends at index %d of term %d, to the next incarnation", log.Last, log.Term)
			c.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: logNotReported.after(sealWithoutMember.name)})
		}
	}
	if point.damaged && !point.voter && c.o.Replicas > 1 && m.store == nil { // a restart would use the real store
		for _, trial := range secondFailures {
			c.trySeal(m, h, trial)
		}
	}
}

// trySeal makes one trial seal, and returns the report that it has checked.
func (c *Cluster) trySeal(m *machine, h int, trial sealTrial) (report replica.Standing) {
	s, disk := &m.members[h], m.Disk.Clone()
	cfg, x, damages := *s.config, evidence{ledgers: slices.Clone(s.evidence.ledgers)}, m.damages
	if trial.losePower {
		disk.PowerLossAs(nil)
		cfg.BootID++
		x.losePower()
	}
	if trial.corruptMember && disk.Rot(cfg.Dir+"/member", 0, 1) == nil {
		damages++
	}
	cfg.FS, cfg.Rand, cfg.Sink, cfg.Executed, cfg.Damaged = disk.FS(), Split(c.o.Seed, "trial-seal"), nil, nil, nil
	var err error
	if trial.restart {
		_, err = c.hosts.Open(cfg)
	}
	if err == nil {
		report, err = replica.LastWord(cfg)
	}
	failed := logNotReported
	if err == nil {
		failed, err = x.check(report, damages)
	}
	if err != nil && !m.explains(op.Partition(h), err) {
		c.reportAndContinue(Refusal{Replica: m.ID, Partition: op.Partition(h), Err: err, check: failed.after(trial.name)})
	}
	return report
}
