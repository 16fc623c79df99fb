package client

import (
	"encoding/base32"
	"hash/fnv"
	"path/filepath"
	"regexp"
	"sync"

	"purgelab/internal/output"
)

// ExitLogs keeps the standard error of adapters that have ended out of the reports. It writes one file for each cause,
// so that reports can still tell two causes apart. It is safe for concurrent use.
type ExitLogs struct {
	Dir *output.Private

	mu    sync.Mutex
	saved map[string]bool
}

// varying matches the words of a cause that differ between two runs: paths, numbers and addresses.
var varying = regexp.MustCompile(`\S*[\d/]\S*`)

// letters is an encoding without digits, because failures are grouped by their errors without the numbers.
var letters = base32.NewEncoding("abcdefghijklmnopqrstuvwxyzABCDEF")

// save stores the standard error of the first exit with its cause, and returns a clause that refers to it.
func (l *ExitLogs) save(exit *ExitError) string {
	dir, err := l.Dir.Create()
	if err != nil {
		return "its standard error could not be kept: " + err.Error()
	}
	hash := fnv.New32a()
	hash.Write(varying.ReplaceAll([]byte(exit.cause()), nil))
	name := filepath.Join(dir, "exit-"+letters.EncodeToString(hash.Sum(nil))[:4]+".log") // too short to confirm a guessed password
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.saved[name] {
		if err := output.WriteFile(name, []byte(exit.Stderr+"\n")); err != nil {
			return "its standard error could not be kept: " + err.Error()
		}
	}
	if l.saved == nil {
		l.saved = map[string]bool{}
	}
	l.saved[name] = true
	return "its standard error is in " + name
}
