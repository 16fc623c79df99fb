package replay

import (
	"fmt"
	"strconv"
	"strings"

	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/storage/record"
	"purgelab/impl/transfer"
	"purgelab/impl/vfs/crashfs"
	"purgelab/impl/vfs/faultfs"
	"purgelab/traces/behaviours"
)

// This file tracks the snapshot transfers of a group.

// transfers holds snapshot transfer messages that replicas have sent. The test delivers each only
// when a TLA+ action calls for it.
type transfers struct {
	faults *faultfs.Set             // shared by all disks
	reply  *replica.Message         // the leader's last message
	offers map[int]*replica.Message // the last offer to each member
	freely bool                     // deliver messages without waiting for an action
}

func newTransfers() *transfers {
	return &transfers{faults: faultfs.NewSet(), offers: map[int]*replica.Message{}}
}

// fetch is the state of a member's snapshot download.
type fetch struct {
	from    int              // the sender, or 0
	dataDir string           // the staging directory, current or last
	asked   *replica.Message // its pending request, or nil
	done    *replica.Message // its notification of the install
}

// trackCheckpoint updates m.saved, the last op that the replica's checkpoint covers, from trace event
// e. A checkpoint, a snapshot install or a completed purge sets it to the event's op. In the
// reset-record design, a completed purge sets it to 0 instead.
func (m *member) trackCheckpoint(e observe.Event) {
	switch e.Action {
	case observe.Checkpoint, observe.CommitInstall:
		m.saved = e.Op
	case observe.PurgeComplete:
		if m.saved = e.Op; m.g.design == replica.ResetRecord {
			m.saved = 0
		}
	}
}

// hasTransfers reports whether TLA+ behaviour b comes from a replica group model that includes
// snapshot transfers. Only those models have the variable "given".
func hasTransfers(b *behaviours.Behaviour) bool { return declares(b, "given") }

// configure makes snapshot transfers and journal compaction advance in the smallest steps, so that a
// test can stop them anywhere. Each message batch gets its own snapshot chunk, and each op its own
// journal file.
//
// If the durability policy acknowledges writes without an fsync, the journal remains one file and is
// never compacted. A simulated power loss can then keep any prefix of it.
func (s *transfers) configure(cfg *replica.Config) {
	if cfg.Compact = (replica.Compaction{Bytes: 1}); cfg.Policy == (replica.Policy{}) {
		cfg.JournalBytes = 1
	}
	cfg.Transfer = replica.TransferOptions{ChunkBytes: 1, Window: 1}
}

// sent stores a snapshot transfer message that m has sent, so that a later action can deliver it.
func (s *transfers) sent(m *member, x replica.Message) {
	switch t := x.Transfer; {
	case t.Request != nil:
		m.pull.asked = &x
	case t.Drop != nil && m.ID != m.g.lead:
		m.pull.done = &x
	default:
		if s.reply = &x; t.Offer != nil {
			s.offers[x.To] = &x
		}
	}
}

// trackFetch updates the state of the member's snapshot download from one of its events.
func (m *member) trackFetch(e observe.Event) {
	p := &m.pull
	switch e.Action {
	case observe.StageManifest:
		p.from, p.dataDir = e.Peer, m.dir()+"/"+e.Key
	case observe.DropTransfer:
		p.from = 0
	case observe.CommitInstall:
		*p, m.dataDir = fetch{}, e.Key
	}
}

// interrupted records that the member stopped during a snapshot download. The data that it has
// received remains.
func (p *fetch) interrupted() { p.from, p.asked, p.done = 0, nil, nil }

// kept reports whether the unsynced disk change c is in the directory of the snapshot that the
// replica is downloading. A simulated power loss keeps all such changes.
func (p *fetch) kept(c crashfs.Change) bool {
	return p.dataDir != "" && (c.Path == p.dataDir || strings.HasPrefix(c.Path, p.dataDir+"/") || c.Path+"/"+c.To == p.dataDir)
}

// stagedView is the last op of a snapshot being received, and the number of batches that have arrived.
type stagedView struct{ N, Batches int }

func (m *member) identity() record.Identity { return host.Identity(m.ID, 0, m.g.incarnation) }

// staged reads from the disk how far the replica has got with downloading a snapshot. The result is
// zero if there is no download.
func (m *member) staged() (stagedView, error) {
	x, dataDir, err := m.manifest()
	if err != nil || x == nil {
		return stagedView{}, err
	}
	fs, in := m.Disk.FS(), fmt.Sprintf("%s/gen-%d", dataDir, x.Point.Generation)
	files, err := fs.List(in)
	if err != nil {
		return stagedView{}, err
	}
	f := &directory{}
	for _, file := range files {
		if strings.HasPrefix(file, "seg-") {
			if err := f.readBatches(fs, in+"/"+file); err != nil {
				return stagedView{}, err
			}
		}
	}
	return stagedView{m.g.reached(x.Point.Applied), len(f.Segs)}, nil
}

// manifest returns the manifest and directory of the snapshot that the replica is downloading, or
// nil if there is none.
func (m *member) manifest() (*transfer.Manifest, string, error) {
	fs := m.Disk.FS()
	number := func(dataDir string) int {
		n, _ := strconv.Atoi(strings.TrimPrefix(dataDir, "h")) // the first data directory counts as 0
		return n
	}
	names, err := fs.List(m.dir())
	if err != nil {
		return nil, "", err
	}
	for _, name := range names {
		dataDir := strings.TrimSuffix(name, "/")
		if number(dataDir) <= number(m.Replica.View().Home) {
			continue // the current directory or an older one
		}
		// A directory without a manifest was removed, and restored by a power loss.
		if x, err := transfer.Staged(fs, m.dir()+"/"+dataDir, m.identity()); err != nil || x != nil {
			return x, m.dir() + "/" + dataDir, err
		}
	}
	return nil, "", nil
}
