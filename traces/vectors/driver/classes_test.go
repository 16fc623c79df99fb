package driver_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/play"
)

// These tests run two cases with the same steps, in which a deletion makes the same calls. Only the second case has the
// message rare, after which a fault at those calls can do more harm.

const rare = "rare"

func twinCases(t *testing.T) []play.Case {
	first := stored(t, "delete-records-010")[0]
	second, err := vectors.Parse([]byte(strings.ReplaceAll(textOf(t, first), `"m0"`, `"`+rare+`"`)))
	require.NoError(t, err)
	return []play.Case{first, {Name: "twin", Case: second}}
}

// A sideFile is a file that a correct log keeps beside its messages.
type sideFile struct {
	// afterAppend and beforeDeletion make the calls for it. afterAppend may be nil.
	afterAppend, beforeDeletion func(l *fileLog, afterRare bool) error
	// damaged reports whether the recovery refuses the directory.
	damaged func(l *fileLog) bool
}

func (s sideFile) adapter() client.Func {
	log, dir, afterRare := fileAdapter(), &fileLog{}, false
	return func(q adapter.Request) adapter.Reply {
		var err error
		switch {
		case q.Do == adapter.Hello:
			return adapter.Reply{Result: adapter.OK, Suites: client.Suites, Features: []adapter.Feature{adapter.Directory}}
		case q.Do == adapter.Open:
			dir.dir, afterRare = q.Dir, false
			if s.damaged(dir) {
				err = errors.New("damaged")
			}
		case q.Op != nil && q.Op.Kind == vectors.DeleteRecords:
			err = s.beforeDeletion(dir, afterRare)
		case q.Op != nil && q.Op.Number == 1:
			afterRare = slices.Contains(q.Op.Messages, rare)
			if s.afterAppend != nil {
				err = s.afterAppend(dir, afterRare)
			}
		}
		if err != nil {
			return adapter.Reply{Result: adapter.Stopped, Why: err.Error()}
		}
		return log(q)
	}
}

// manifest overwrites 16 bytes in each deletion. After the message rare, they surround the given offset.
func manifest(boundary int64) sideFile {
	return sideFile{
		afterAppend: func(l *fileLog, _ bool) error { return l.write("manifest", 0, make([]byte, 8192)) },
		beforeDeletion: func(l *fileLog, afterRare bool) error {
			at := int64(0)
			if afterRare {
				at = boundary - 8
			}
			f, err := os.OpenFile(l.path("manifest"), os.O_WRONLY|os.O_CREATE, 0o666)
			if err != nil {
				return err
			}
			_, err = f.WriteAt(bytes.Repeat([]byte("x"), 16), at)
			return errors.Join(err, f.Sync(), f.Close())
		},
		damaged: func(l *fileLog) bool {
			text, _ := os.ReadFile(l.path("manifest")) // it may not exist
			return bytes.Count(text, []byte("x"))%16 != 0
		},
	}
}

// index is written by the first append, and has no fsync after the message rare. A deletion creates a marker that promises
// the index, and only then syncs that.
var index = sideFile{
	afterAppend: func(l *fileLog, afterRare bool) error {
		if afterRare {
			return os.WriteFile(l.path("index"), []byte("index"), 0o666)
		}
		return l.write("index", 0, []byte("index"))
	},
	beforeDeletion: func(l *fileLog, _ bool) error {
		if err := errors.Join(l.write("marker", 0, nil), l.sync(".")); err != nil {
			return err
		}
		return l.write("index", os.O_APPEND, nil)
	},
	damaged: func(l *fileLog) bool {
		_, err := os.Stat(l.path("marker"))
		text, _ := os.ReadFile(l.path("index")) // it may not exist
		return err == nil && string(text) != "index"
	},
}

func TestSmokeRunTriesEachLossThatAKindOfCallAllows(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	for name, c := range map[string]struct {
		file   sideFile
		want   vectors.Guarantee
		faults []string
	}{
		"a write crosses a sector":      {manifest(512), vectors.TornWrites, []string{"power-loss"}},
		"a write crosses a page":        {manifest(4096), vectors.Opens, []string{"power-loss"}},
		"an earlier change is unsynced": {index, vectors.Opens, []string{"power-loss", "io-error"}},
	} {
		t.Run(name, func(t *testing.T) {
			report := run(t, twinCases(t), play.Options{Smoke: true, SegmentLimit: 1 << 10}, c.file.adapter())
			require.Equal(t, play.Violated, status(report, c.want), report.String())
			var faults []string
			for _, f := range report.Failures {
				require.Equal(t, "twin", f.Case)
				faults = append(faults, f.Fault)
			}
			require.Subset(t, faults, c.faults)
		})
	}
}
