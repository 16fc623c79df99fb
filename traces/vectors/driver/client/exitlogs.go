package client

import (
	"encoding/base32"
	"hash/fnv"
	"path/filepath"
	"regexp"
	"sync"

	"purgelab/internal/output"
	"purgelab/internal/secrets"
)

// ExitLogs keeps the standard error of adapters that have ended out of the reports. It writes one file for each cause,
// so that reports can still tell two causes apart. It is safe for concurrent use.
type ExitLogs struct {
	Dir *output.Private

	replies secrets.Withheld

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
		if err := output.Stream(name, output.Unedited, output.Bytes(exit.Stderr+"\n")); err != nil {
			return "its standard error could not be kept: " + err.Error()
		}
	}
	if l.saved == nil {
		l.saved = map[string]bool{}
	}
	l.saved[name] = true
	return "its standard error is in " + name
}

// SaveReplies stores the complete texts of the replies that were abridged, and returns the name of their file. That is "" if there are none.
func (l *ExitLogs) SaveReplies() (string, error) {
	text := l.replies.Log()
	if len(text) == 0 {
		return "", nil
	}
	dir, err := l.Dir.Create()
	if err != nil {
		return "", err
	}
	name := filepath.Join(dir, secrets.WithheldLog)
	return name, output.Stream(name, output.Unedited, output.Bytes(text))
}
