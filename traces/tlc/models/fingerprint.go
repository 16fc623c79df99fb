package models

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"purgelab/traces/internal/comments"
	"purgelab/traces/tlc"
)

// fingerprint identifies what determines the state space of a model: its configuration
// and every module that it uses, without comments and blank lines.
func (m Model) fingerprint(dir string) (string, error) {
	return m.fingerprintBy(dir, func(text string) (string, string) { return significant(text), imports(text) })
}

// releasedFingerprint hashes a model's files with the algorithm of earlier purgelab releases. A
// specification that such a release exported has those hashes in its manifest.json, and must not
// look modified. Besides the imported TLA+ modules, that algorithm hashes every module whose name
// merely occurs in the text, for example as the name of an action.
func (m Model) releasedFingerprint(dir string) (string, error) {
	return m.fingerprintBy(dir, func(text string) (string, string) { return significant(text), significant(text) })
}

func (m Model) fingerprintBy(dir string, read reading) (string, error) {
	cfg, err := os.ReadFile(tlc.Locate(dir, m.Cfg))
	if err != nil {
		return "", err
	}
	h := sha256.New()
	fmt.Fprintf(h, "%q\n", significant(string(cfg)))
	if err := m.hashModules(h, dir, read); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)[:6]), nil
}

// modified reports whether a model's TLA+ modules or TLC configuration have changed since its
// expected number of states was recorded in manifest.json.
func (m Model) modified(dir string) (bool, error) {
	if m.Fingerprint == "" {
		return false, nil
	}
	now, err := m.fingerprint(dir)
	if err == nil && now != m.Fingerprint {
		now, err = m.releasedFingerprint(dir)
	}
	return now != m.Fingerprint, err
}

// significant drops comments, trailing spaces and blank lines. It keeps indentation,
// which has meaning in TLA+.
func significant(text string) string {
	var b strings.Builder
	for line := range strings.Lines(blankComments(text)) {
		if line = strings.TrimRight(line, " \t\r\n"); line != "" {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

func blankComments(text string) string { return comments.Blank(text) }

// Record updates the expected results in the file manifest.json in dir. For each exhaustive TLC run
// that passed, it stores the number of states, the search depth and a hash of the model's files. The
// runs must have used one worker, because otherwise the depth is only an estimate. It returns the
// number of entries that changed.
func Record(dir string, outcomes []Outcome) (int, error) {
	list, err := Load(dir)
	if err != nil {
		return 0, err
	}
	changed := 0
	for _, o := range outcomes {
		i := slices.IndexFunc(list, func(m Model) bool { return m.Name == o.Model.Name })
		if i < 0 || !list[i].counted() || o.Got() != ExpectPass || o.Verdict == tlc.Undecided && o.Problem != "" {
			continue
		}
		m := list[i]
		m.Distinct, m.Depth = o.Result.Distinct, o.Result.Depth
		if m.Fingerprint, err = m.fingerprint(dir); err != nil {
			return 0, fmt.Errorf("model %s: %w", m.Name, err)
		}
		if m != list[i] {
			list[i] = m
			changed++
		}
	}
	if changed == 0 {
		return 0, nil
	}
	return changed, save(dir, list)
}

// save writes the TLC models and their expected results to manifest.json in dir, one model per line.
func save(dir string, list []Model) error {
	var rows []string
	for _, m := range list {
		var row bytes.Buffer
		enc := json.NewEncoder(&row)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(m); err != nil {
			return err
		}
		rows = append(rows, " "+strings.TrimSpace(row.String()))
	}
	return replaceFile(filepath.Join(dir, Manifest), []byte("[\n"+strings.Join(rows, ",\n")+"\n]\n"))
}
