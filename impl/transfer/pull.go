package transfer

import (
	"errors"
	"fmt"
	"math"

	"purgelab/impl/observe"
	"purgelab/impl/storage/engine"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/durable"
)

// PullOptions configure the receiving side of a transfer.
type PullOptions struct {
	// Engine holds the options of the new engine; its Dir is the new data directory.
	Engine engine.Options
	// Import creates the engine's importer.
	Import func(engine.ImportOptions, *engine.Point) engine.Import
	// Window is how many chunks are asked for at a time; 0 means DefaultWindow.
	Window int
}

// Pull downloads a snapshot into a new data directory. It keeps only the manifest in memory, and
// one chunk during a call.
type Pull struct {
	o        PullOptions
	m        *Manifest
	id       uint64
	in       *segment.Intake
	imp      engine.Import
	seal     engine.Task
	inflight int // chunks requested and not yet received
	wrong    int // consecutive chunks whose contents the importer refused
	sealed   bool
	failed   error // the disk error that stopped the download
}

// OfferName is the name of the file in which a receiver saves the manifest of the snapshot that it is
// downloading. The file is durable before any other file of the snapshot exists.
const OfferName = "offer"

func offerFile(dataDir string) string { return dataDir + "/" + OfferName }

// Begin starts or resumes a snapshot download. It saves the manifest m, which lists the snapshot's
// contents, in the data directory, and creates that directory if necessary. Messages that an
// interrupted download left there are not fetched again. If m is inconsistent, or not newer than
// the receiver's state, Begin returns a *Refusal and changes nothing.
func Begin(o PullOptions, m *Manifest, own Own) (*Pull, error) {
	if o.Window == 0 {
		o.Window = DefaultWindow
	}
	err := m.Check()
	if err == nil {
		err = own.Fresh(m)
	}
	if err != nil {
		return nil, err
	}
	encoded := m.Encode()
	p := &Pull{o: o, m: m, id: idOf(encoded)}
	p.imp = o.Import(engine.ImportOptions{Options: o.Engine, Own: own.Facts}, &m.Point)
	fail := func(err error) (*Pull, error) { return nil, fmt.Errorf("transfer: begin: %w", err) }
	dataDir := o.Engine.Dir
	if err := durable.Mkdir(o.Engine.FS, "transfer.home", dataDir); err != nil {
		return fail(err)
	}
	if err := p.imp.Begin(); err != nil {
		return fail(err)
	}
	if was, err := Staged(o.Engine.FS, dataDir, o.Engine.Identity); err != nil || was == nil || was.ID() != p.id {
		if err := record.Write(o.Engine.FS, "transfer.offer", offerFile(dataDir), o.Engine.Identity, encoded); err != nil {
			return fail(err)
		}
	}
	if p.in, err = p.imp.Messages(); err != nil {
		return fail(err)
	}
	return p, nil
}

// Manifest returns the manifest of the snapshot being downloaded.
func (p *Pull) Manifest() *Manifest { return p.m }

// Left returns how many bytes of the snapshot are still to be downloaded, at most math.MaxInt64.
func (p *Pull) Left() int64 {
	piece, at, more := p.in.Want()
	if !more {
		return 0
	}
	left := p.m.Point.Pieces[piece].Size - at
	for _, x := range p.m.Point.Pieces[piece+1:] {
		if left > math.MaxInt64-x.Size {
			return math.MaxInt64
		}
		left += x.Size
	}
	return left
}

// Ask returns the next request for chunks of the snapshot. Any replica that offers the same
// snapshot can serve it. Ask returns nil while the receiver's storage has a backlog of chunks to
// write, or while an earlier request is outstanding. Pass true to resend an outstanding request.
func (p *Pull) Ask(again bool) *Request {
	piece, at, more := p.in.Want()
	if !more || p.inflight > 0 && !again || p.in.Full() {
		return nil
	}
	p.inflight = p.o.Window
	return &Request{Offer: p.id, Piece: piece, At: at, Chunks: p.o.Window}
}

// Take stores a chunk of the snapshot, and ignores one that is out of order. It returns a *Refusal
// for a chunk that is invalid or belongs to another offer. If a chunk completes a segment file whose
// checksum is wrong, the whole file is requested again. Any other error is a disk error and ends the
// download: the caller must abandon the directory or restart.
func (p *Pull) Take(c *Chunk) (stored bool, err error) {
	if p.failed != nil {
		return false, p.failed
	}
	if err := c.check(p.id); err != nil {
		return false, err
	}
	p.inflight = max(0, p.inflight-1)
	piece, at, more := p.in.Want()
	if !more || c.Piece != piece || c.At != at {
		return false, nil
	}
	if err := refusedChunk(p.in.Take(c.Data)); err != nil {
		if _, refused := Refused(err); !refused {
			p.failed = err
			return false, err
		}
		p.wrong++
		if p.wrong > 1 {
			p.wrong = 0
			p.in.Restart()
		}
		return false, err
	}
	p.wrong = 0
	return true, nil
}

// ErrMissing means that the receiver tried to finish a snapshot download, with Pull.Step, before
// all chunks had arrived.
var ErrMissing = errors.New("transfer: the snapshot is incomplete")

// Step writes the part of a downloaded snapshot that is not messages, such as the bookmarks, one
// step per call. Call it once all messages have arrived, until done is true; the install can then
// be committed. engine.ErrPending means to call again later, and any other error ends the download.
func (p *Pull) Step() (done bool, did observe.Action, err error) {
	switch {
	case p.failed != nil:
		return false, "", p.failed
	case p.sealed:
		return true, "", nil
	case p.Left() > 0:
		return false, "", fmt.Errorf("%w: %d bytes are missing", ErrMissing, p.Left())
	case p.seal == nil:
		p.seal = p.imp.Seal()
	}
	if done, _, err = p.seal.Step(); err != nil || !done {
		if !errors.Is(err, engine.ErrPending) {
			p.failed = err
		}
		return false, "", err
	}
	p.sealed = true
	return true, observe.StageState, nil
}

// Close closes the files. The stored data stays, so that another Begin can resume.
func (p *Pull) Close() {
	p.in.Close()
	if imp, ok := p.imp.(interface{ Close() }); ok {
		imp.Close()
	}
}

// Staged returns the snapshot manifest that an earlier download saved in a data directory, or nil if
// there is none. An unusable manifest also gives nil and no error, because it serves only to resume
// that download.
func Staged(fs vfs.FS, dataDir string, id record.Identity) (*Manifest, error) {
	b, answer, err := record.Read(fs, offerFile(dataDir), id)
	if answer != record.Value {
		if answer == record.Damaged || answer == record.Foreign {
			err = nil
		}
		return nil, err
	}
	m, err := DecodeManifest(offerFile(dataDir), b)
	if err != nil {
		return nil, nil
	}
	return m, nil
}
