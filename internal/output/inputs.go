package output

import (
	"os"
	"slices"
	"sync"
)

// inputs holds the files that each call of Protect has named.
var inputs sync.Map // of *[]os.FileInfo

// Protect declares the regular files among paths as inputs, until release is called. They are
// recognized under any name.
func Protect(paths ...string) (release func()) {
	var files []os.FileInfo
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	inputs.Store(&files, nil)
	return func() { inputs.Delete(&files) }
}

// IsInput reports whether path names a file that Protect has declared.
func IsInput(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	for files := range inputs.Range {
		if slices.ContainsFunc(*files.(*[]os.FileInfo), func(input os.FileInfo) bool { return os.SameFile(input, info) }) {
			return true
		}
	}
	return false
}
