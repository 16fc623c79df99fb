package bugreport

import (
	"errors"
	"os"
	"path/filepath"

	"purgelab/internal/output"
	"purgelab/linearizability/probe/internal/play"
	"purgelab/linearizability/probe/internal/result"
)

// Directory is the output directory of one run. It has its own copy of the recording, whose result gains the reports.
type Directory struct {
	*play.Recording
	*play.Output
}

// Open returns the directory to which a run has written its history and its logs. out has the run's warnings.
func Open(r *play.Recording, out *play.Output) *Directory { return &Directory{r.Copy(), out} }

// Create writes the history, the faults and the logs of a run in a search to a new directory. owner is the
// output of that search.
func Create(dir string, r *play.Recording, owner *play.Output) (*Directory, error) {
	d := Open(r, play.NewOutput(&r.Options))
	d.Out, d.Result.Out, d.Owner = dir, dir, owner
	for _, warning := range r.Result.Warnings {
		d.Warn("%s", warning)
	}
	err := d.Claim(false)
	if err != nil {
		return d, err
	}
	d.Result.Logs = d.LogsDir()
	for name, text := range r.Logs {
		logs := d.LogsDir()
		if filepath.Ext(name) == filepath.Ext(result.HistoryFile) { // of a further topic
			logs = d.Path(result.LogsDir)
		}
		err = errors.Join(err, output.WriteFile(filepath.Join(logs, name), text))
	}
	if r.History != nil {
		d.Result.Check = result.CheckCommand(dir)
		err = errors.Join(err, output.WriteFile(d.Path(result.HistoryFile), r.Text))
	}
	return d, errors.Join(err, result.AppendFaults(dir, r.Result.Faults...))
}

// WriteScript writes the text of a script that has not been shrunk, and then calls WriteFiles.
func (d *Directory) WriteScript(text string) error {
	return errors.Join(output.WriteFile(d.Path(result.ScriptFile), []byte(text)), WriteFiles(d))
}

// Path returns the path of a file in the directory.
func (d *Directory) Path(name string) string { return filepath.Join(d.Out, name) }

// ReadLog returns one file of the run's logs.
func (d *Directory) ReadLog(name string) ([]byte, error) {
	return os.ReadFile(filepath.Join(d.LogsDir(), name))
}
