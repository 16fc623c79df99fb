package scenario

import (
	"purgelab/impl/replica"
	"purgelab/impl/sim"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
)

// startTrials carries out the step "trials": from now on, tryRecovery follows each input of the machine's replicas.
func (w *partition) startTrials(n *node) string {
	n.calls++
	n.Disk.Watch(func(vfs.Label) { n.calls++ })
	for _, x := range w.all {
		x.tryRecovery(x.nodes[n.ID])
	}
	return ""
}

// tryRecovery makes a trial recovery, as the simulator does, if the disk has changed since the replica's last one. It opens
// a second replica on copies of the disk that have lost power, and lets the invariant checker judge it.
func (w *partition) tryRecovery(n *node) {
	if n.tried == n.calls || n.Replica == nil || n.Disk.Crashed() {
		return
	}
	n.tried = n.calls
	images, _ := n.Disk.Images(trialCopies, sim.Split(uint64(n.calls), "images"))
	for _, kept := range images {
		w.recoverCopy(n, kept)
	}
}

// trialCopies bounds the different power losses of one trial. The first keeps no unsynced change.
const trialCopies = 6

func (w *partition) recoverCopy(n *node, kept crashfs.Image) {
	disk, cfg := n.Disk.Clone(), w.config(n.ID)
	disk.PowerLossAs(kept)
	cfg.FS, cfg.Sink, cfg.BootID = disk.FS(), nil, cfg.BootID+1
	cfg.Rand = sim.Split(uint64(n.calls), "trial") // a recovery may draw a new member ID
	r := sim.Recovery{Failure: "a power loss", Live: n.Replica.View()}
	recovered, err := w.Open(cfg)
	r.Err = err
	if err == nil {
		r.Member, r.Err = recovered, sim.Suspicion(recovered, w.policy != replica.Policy{})
	}
	w.watch.Probed(w.now, n.ID, w.shard, &r)
}
