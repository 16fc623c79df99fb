package models

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"

	"purgelab/traces/tlc"
)

// Took holds the action coverage of one TLC model: how many states each TLA+ action generated. The
// keys of Actions have the form Module!Action, such as "Ordered!PurgeBegin".
type Took struct {
	Model   string           `json:"model"`
	Actions map[string]int64 `json:"actions"`
}

// Count returns the actions that TLC takes in each model, and an error if a model does not pass. It
// caches results in the directory cache, under a hash of everything that TLC reads. It calls done
// once for each model.
func Count(ctx context.Context, tool tlc.Tool, list []Model, cache string, o Options, done func()) ([]Took, error) {
	out := make([]Took, len(list))
	var uncached []Model
	var at []int
	files := make([]string, len(list))
	for i := range list {
		m := &list[i]
		hash, err := m.hash(o.Dir, tool.Build)
		if err != nil {
			return nil, err
		}
		files[i] = filepath.Join(cache, "took-"+hash+".json")
		text, err := os.ReadFile(files[i])
		if errors.Is(err, os.ErrNotExist) {
			uncached, at = append(uncached, *m), append(at, i)
			continue
		}
		if err == nil {
			err = json.Unmarshal(text, &out[i])
		}
		if err != nil {
			return nil, fmt.Errorf("models: %s: %w: delete the file to recompute it", files[i], err)
		}
		out[i].Model = m.Name
		done()
	}
	o.Coverage = true
	var problems []error
	next := 0
	Check(ctx, tool, uncached, o, func(c Outcome) {
		i := at[next]
		next++
		done()
		if c.Verdict != tlc.Pass || c.Got() != ExpectPass {
			problems = append(problems, fmt.Errorf("models: %s: %s", c.Model.Name, c.Problem))
			return
		}
		out[i] = Took{Model: c.Model.Name, Actions: Taken([]Outcome{c})}
		text, err := json.Marshal(out[i])
		if err == nil {
			err = renameio.WriteFile(files[i], text, 0o644)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("models: %w", err))
		}
	})
	return out, errors.Join(problems...)
}
