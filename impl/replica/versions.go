package replica

import (
	"encoding/binary"
	"errors"
	"io"
	"path"
	"strings"

	"purgelab/impl/storage/framed"
	"purgelab/impl/storage/record"
	"purgelab/impl/vfs"
)

// CheckVersions returns a *framed.VersionError if a file in or below dir has a format
// version that this build cannot read. It only reads the beginning of each file.
//
// Open refuses such a file too, but only when it reaches it, and recovery may have written to
// other files by then. A caller that checks first leaves the directory exactly as it was.
func CheckVersions(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		check := checkVersion
		if strings.HasSuffix(name, "/") {
			check = CheckVersions
		}
		if err := check(fs, path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// headBytes is how many bytes of a file are read to check its format version. They cover the header
// and its checksum. The small files of package record are an exception, and are read whole.
const headBytes = 128

// logFormats lists the kinds of log file whose header carries a format version. Each element gives
// the pattern of the file's name, the name of its format, its magic number and its header size.
var logFormats = []struct {
	prefix, suffix string
	name, magic    string
	header         int
}{
	{"seg-", ".log", "segment", "PLS3", 76},
	{"bookmarks-", ".log", "bookmark log", "PLK1", 36},
	{"", ".log", "journal file", "PLJ1", 40},
}

func checkVersion(fs vfs.FS, file string) error {
	h, err := fs.Open(file)
	if err != nil {
		return err
	}
	defer h.Close()
	head := make([]byte, headBytes)
	n, err := h.ReadAt(head, 0)
	if err != nil && err != io.EOF {
		return err
	}
	if err := checkHead(fs, file, head[:n]); errors.Is(err, framed.ErrVersion) || vfs.Failed(err) {
		return err
	}
	return nil // corruption is for Open to handle
}

// checkHead checks the format version of a file, whose first bytes are head.
func checkHead(fs vfs.FS, file string, head []byte) error {
	name := path.Base(file)
	for _, f := range logFormats {
		if strings.HasPrefix(name, f.prefix) && strings.HasSuffix(name, f.suffix) {
			return framed.CheckHeader(file, f.name, head, f.header, magic(f.magic))
		}
	}
	switch {
	case strings.HasPrefix(string(head), "PLR"):
		_, _, err := record.Read(fs, file, record.Identity{})
		return err
	case len(head) == headBytes: // a bookmark file of engine/flat, if its checksum matches
		stored := binary.LittleEndian.Uint32(head[28:])
		clear(head[28:32])
		if framed.Sum(head) == stored {
			return framed.OtherVersion(file, "bookmark file", head, magic("PLK2"))
		}
	}
	return nil
}

func magic(text string) uint32 { return binary.LittleEndian.Uint32([]byte(text)) }
