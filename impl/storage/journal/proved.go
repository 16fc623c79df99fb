package journal

import (
	"errors"
	"io"

	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// Proved lists the byte ranges of a journal in which Open must detect corruption. They are the file
// that records where the journal starts, and all entries whose fsync is evident on disk.
//
// An fsync is evident if a later file exists, or if a later write or the end record says so. Damage to other
// entries looks like a torn write. Raft's term and vote are not listed.
func Proved(fs vfs.FS, dir string, id record.Identity) ([]corrupt.Span, error) {
	j := &Journal{o: Options{FS: fs, Dir: dir, Identity: id}, sum: identitySum(id)}
	var out []corrupt.Span
	from, found, err := readStart(fs, dir, id)
	if err != nil {
		return nil, err
	}
	recorded, err := readEnd(fs, dir, id)
	if err != nil {
		return nil, err
	}
	if found {
		out = append(out, record.Span(startFile(dir), from.encode()))
	}
	for n := from.number; ; n++ {
		name := j.name(n)
		h, b, err := framed.ReadFile(fs, name)
		if errors.Is(err, vfs.ErrNotExist) {
			return out, nil
		}
		if err != nil && err != io.EOF {
			return nil, err
		}
		h.Close()
		next, err := fs.Open(j.name(n + 1))
		followed := err == nil
		if followed {
			next.Close()
		}
		var spans []corrupt.Span
		var seqs []uint64
		synced := uint64(0)
		for at := int64(fileHeader); at < int64(len(b)); {
			f, err := decodeFrame(name, at, b[at:], j.sum, id.Incarnation)
			if err != nil {
				break
			}
			synced = max(synced, f.synced)
			if body := int64(len(f.body)); body > 0 {
				spans, seqs = append(spans, corrupt.Span{File: name, From: at + f.size - body, To: at + f.size, Of: corrupt.Journal}), append(seqs, f.seq)
			}
			at += f.size
		}
		for i, s := range spans {
			if followed || seqs[i] <= synced || recorded.covers(n, seqs[i]) {
				out = append(out, s)
			}
		}
	}
}
