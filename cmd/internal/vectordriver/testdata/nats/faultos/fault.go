package faultos

import (
	"io/fs"
	"path/filepath"
	"sync"
	"syscall"
)

// Fault is the fault of a request.
type Fault struct {
	Kind string // "crash" or "error"
	Call int    // how many calls succeed first
}

var disk struct {
	sync.Mutex
	dir     string // the only directory in which files may change; "" after a crash
	fault   *Fault // nil once it is reached
	reached string // the name of the call that it hit
}

// Mount allows changes in dir, and nowhere else. A store in any other directory has therefore crashed:
// neither its shutdown nor its goroutines have any effect.
func Mount(dir string) {
	disk.Lock()
	defer disk.Unlock()
	disk.dir = dir
}

// Inject runs a request under a fault, which may be nil. It returns the call that the fault hit, or "".
func Inject(fault *Fault, request func()) string {
	disk.Lock()
	disk.fault, disk.reached = fault, ""
	disk.Unlock()

	request()

	disk.Lock()
	defer disk.Unlock()
	disk.fault = nil
	return disk.reached
}

// admit counts a call, and returns an error if the call must not happen.
func admit(call, path string) error {
	disk.Lock()
	defer disk.Unlock()
	name, err := filepath.Rel(disk.dir, path)
	if err != nil || !filepath.IsLocal(name) {
		return &fs.PathError{Op: call, Path: path, Err: syscall.EROFS}
	}
	if disk.fault == nil {
		return nil
	}
	if disk.fault.Call > 0 {
		disk.fault.Call--
		return nil
	}
	if disk.fault.Kind == "crash" {
		disk.dir = ""
	}
	disk.fault, disk.reached = nil, call+" "+name
	return &fs.PathError{Op: call, Path: name, Err: syscall.EIO}
}
