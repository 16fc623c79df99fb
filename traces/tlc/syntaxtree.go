package tlc

import (
	"context"
	"io"
	"os"
	"path/filepath"
)

// SyntaxTree parses a module of the directory dir in a shared JVM, and returns SANY's XML export of it.
// It is several times faster than SANY's own command.
//
// The result is nil if the tool is not shared or the module has an error, which SANY's own commands can explain.
func (t Tool) SyntaxTree(ctx context.Context, dir, module string) []byte {
	if t.pool == nil {
		return nil
	}
	file := filepath.Join(dir, module+".tree")
	defer os.Remove(file)
	running, err := t.pool.send(ctx, t, Options{Short: true}, io.Discard, "parse", dir, "", module, file)
	if err != nil {
		return nil
	}
	_, readErr := io.Copy(io.Discard, running)
	if code, err := running.wait(true); code != 0 || err != nil || readErr != nil {
		return nil
	}
	tree, _ := os.ReadFile(file)
	return tree
}
