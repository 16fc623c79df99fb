package guarantee

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"purgelab/traces/models"
)

// TLC results are cached in files named after a hash of all inputs: the TLC build, the
// configuration, the module and every module that it imports. A result is reused while
// these are unchanged, even by another build of purgelab. Undecided results are not cached.

// answerFormat must be raised when the format or the wording of cached results changes.
const answerFormat = "1"

// question returns the hash of everything that TLC reads.
func (m *Models) question(l *level, c *config) (string, error) {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %q %q\n", answerFormat, m.tool.Build, l.module, c.String())
	dirs := []string{filepath.Join(m.o.Dir, filepath.FromSlash(l.dir)), m.o.Dir}
	if err := models.HashModule(h, dirs, l.module); err != nil {
		return "", fmt.Errorf("models: %w", err)
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

func (m *Models) keptFile(question string) string {
	return filepath.Join(m.o.Keep, "model-"+question+".json")
}

// kept returns the cached result for a question, or nil.
func (m *Models) kept(question string) (*Model, error) {
	if m.o.Keep == "" {
		return nil, nil
	}
	file := m.keptFile(question)
	text, err := os.ReadFile(file)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("models: %w", err)
	}
	out := new(Model)
	if err := json.Unmarshal(text, out); err != nil {
		return nil, fmt.Errorf("models: cached result %s is unreadable (delete it to check the model again): %w", file, err)
	}
	return out, nil
}

func (m *Models) keep(question string, answer *Model) error {
	if m.o.Keep == "" || answer.Open != "" {
		return nil
	}
	return writeWhole(m.keptFile(question), answer)
}
