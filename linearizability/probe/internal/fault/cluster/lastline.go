package cluster

import (
	"bytes"
	"io"
	"os"
	"strings"

	"purgelab/internal/excerpt"
)

// logTail is how many bytes at the end of a log are searched for its last line.
const logTail = 4096

// QuoteLastLine returns a clause that follows the name of a log and quotes its end, or "" if the log is empty.
func QuoteLastLine(log string, redact *strings.Replacer) string {
	if line := LastLine(log, redact); line != "" {
		return ", which ends with: " + line
	}
	return ""
}

// LastLine returns the last line of a log in a form that is safe to print, or "". redact may be nil.
func LastLine(log string, redact *strings.Replacer) string {
	f, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer f.Close()
	_, _ = f.Seek(-logTail, io.SeekEnd) // a shorter file is read from its start
	tail, _ := io.ReadAll(io.LimitReader(f, logTail))
	if redact != nil {
		tail = []byte(redact.Replace(string(tail)))
	}
	tail = bytes.TrimSpace(tail)
	return excerpt.Message(string(tail[bytes.LastIndexByte(tail, '\n')+1:]))
}
