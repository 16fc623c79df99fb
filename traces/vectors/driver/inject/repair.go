package inject

import "purgelab/impl/vfs/powerfs"

// A Repair is an fsync that the driver makes for the log. The zero value makes none.
type Repair struct {
	Request string // the one whose reply it precedes, or BeforeOpen
	Files   string // see FilePattern; a directory is not synced
}

// BeforeOpen stands for the start of each recovery.
const BeforeOpen = "before open"

// repairAt makes the run's repair, if it belongs to the given request.
func (d *Directory) repairAt(request string, disk *powerfs.Disk) error {
	r := d.setup.Repair
	if r.Request != request {
		return nil
	}
	if err := d.host.WriteBack(); err != nil {
		return err
	}
	return disk.SyncFiles(func(path string) bool { return FilePattern(path) == r.Files })
}
