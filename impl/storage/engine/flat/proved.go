package flat

import (
	"purgelab/impl/storage/corrupt"
	"purgelab/impl/storage/purge"
	"purgelab/impl/storage/record"
	"purgelab/impl/storage/segment"
)

// Proved lists the byte ranges whose corruption Open or Check must detect: the checkpoint, the
// purge's progress files and the checkpointed messages. It omits bookmarks, because each is stored
// twice and survives the corruption of one copy.
func Proved(o Options) ([]corrupt.Span, error) {
	cp, err := readCheckpoint(&o)
	if err != nil {
		return nil, err
	}
	var m marker
	if o.InPlace {
		m, err = readMarker(&o)
	} else if _, err = readReset(&o); err == nil {
		_, err = readGen(&o)
	}
	var out []corrupt.Span
	if err == nil && m.State != purge.Begun { // otherwise the messages are being removed
		out, err = segment.Proved(o.segmentOptions(cp))
	}
	if err != nil {
		return nil, err
	}
	for _, file := range []string{o.checkpointFile(), o.resetFile(), o.genFile()} {
		if b, a, _ := record.Read(o.FS, file, o.Identity); a == record.Value {
			out = append(out, record.Span(file, b))
		}
	}
	return out, nil
}
