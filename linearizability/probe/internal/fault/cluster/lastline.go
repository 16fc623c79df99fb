package cluster

import (
	"bytes"
	"io"
	"os"
	"path/filepath"

	"purgelab/internal/excerpt"
	"purgelab/internal/secrets"
)

// logTail is how many bytes at the end of a log are searched for its last line.
const logTail = 4096

// A Quote returns the last line of a log if an error may hold it, and otherwise "". nil quotes nothing.
type Quote func(log string) string

// See returns a clause that refers to a log.
func (q Quote) See(log string) string {
	clause := "see the log " + filepath.Base(log)
	if q == nil {
		return clause
	}
	if line := q(log); line != "" {
		clause += ", which ends with: " + line
	}
	return clause
}

// LastLine returns the last line of a log in a form that is safe to print, or "".
func LastLine(log string, redact secrets.Replacer) string {
	f, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer f.Close()
	_, _ = f.Seek(-logTail, io.SeekEnd) // a shorter file is read from its start
	tail, _ := io.ReadAll(io.LimitReader(f, logTail))
	tail = bytes.TrimSpace([]byte(redact.Replace(string(tail))))
	return excerpt.Message(string(tail[bytes.LastIndexByte(tail, '\n')+1:]))
}
