package flat

import (
	"purgelab/impl/corrupt"
	"purgelab/impl/record"
	"purgelab/impl/segment"
)

// Proved lists the byte ranges whose corruption Open or Check must detect: the checkpoint, the
// purge's progress files and the checkpointed messages. It omits bookmarks, because each is stored
// twice and survives the corruption of one copy.
func Proved(o Options) ([]corrupt.Span, error) {
	cp, err := readCheckpoint(&o)
	if err != nil {
		return nil, err
	}
	if _, err := readReset(&o); err != nil {
		return nil, err
	}
	if _, err := readGen(&o); err != nil {
		return nil, err
	}
	out, err := segment.Proved(o.segmentOptions(cp))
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
