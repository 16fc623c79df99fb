package secrets

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"

	"purgelab/internal/output"
)

// logExtension marks the files in a directory of logs that other programs have written.
const logExtension = ".log"

// Log returns the text of a file in a directory of logs without the secrets.
func (f Filter) Log(name string, text []byte) []byte {
	if !strings.HasSuffix(name, logExtension) {
		return text
	}
	return []byte(f.Foreign.Replace(string(text)))
}

// Logs removes the secrets from the logs in a directory.
func (f Filter) Logs(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if strings.HasSuffix(entry.Name(), logExtension) {
			err = errors.Join(err, f.rewrite(filepath.Join(dir, entry.Name())))
		}
	}
	return err
}

// rewrite reads one line at a time, because a broker's log may be large.
func (f Filter) rewrite(name string) error {
	old, err := os.Open(name)
	if err != nil {
		return err
	}
	defer old.Close()
	return output.Write(name, output.Claimed, func(clean io.Writer) error {
		in, out := bufio.NewReader(old), bufio.NewWriter(clean)
		for {
			line, err := in.ReadString('\n')
			_, _ = out.WriteString(f.Foreign.Replace(line)) // Flush returns the error
			if err == io.EOF {
				return out.Flush()
			} else if err != nil {
				return err
			}
		}
	})
}
