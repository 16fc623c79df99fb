package sim

import (
	"slices"

	"purgelab/impl/vfs"
)

// handles is the file system of one boot of a replica. It lists the files that the replica has not closed.
type handles struct {
	vfs.FS
	open []*handle
}

type handle struct {
	vfs.File
	of   *handles
	path string
}

func (h *handles) Create(label vfs.Label, path string) (vfs.File, error) {
	f, err := h.FS.Create(label, path)
	if err != nil {
		return nil, err
	}
	return h.add(f, path), nil
}

func (h *handles) Open(path string) (vfs.File, error) {
	f, err := h.FS.Open(path)
	if err != nil {
		return nil, err
	}
	return h.add(f, path), nil
}

func (h *handles) add(f vfs.File, path string) *handle {
	x := &handle{f, h, path}
	h.open = append(h.open, x)
	return x
}

func (x *handle) Close() error {
	if i := slices.Index(x.of.open, x); i >= 0 {
		x.of.open = slices.Delete(x.of.open, i, i+1)
	}
	return x.File.Close()
}
