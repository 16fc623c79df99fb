package queue

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"purgelab/internal/output"
	"purgelab/linearizability/run"
)

// chunkBytes is the largest size of the chunks in which NATS stores an object.
const chunkBytes = 128 << 10

// put stores an object, in chunks that the server accepts.
func (q *Queue) put(ctx context.Context, store jetstream.ObjectStore, name string, content io.Reader) error {
	options := &jetstream.ObjectMetaOptions{ChunkSize: uint32(min(chunkBytes, q.conn.MaxPayload()))}
	_, err := store.Put(ctx, jetstream.ObjectMeta{Name: name, Opts: options}, content)
	return err
}

// upload stores the run directories in dir as one tar archive. It first removes their checksums, which extract writes anew.
func (q *Queue) upload(ctx context.Context, store jetstream.ObjectStore, name, dir string) error {
	checksums, _ := fs.Glob(os.DirFS(dir), "*/"+output.ChecksumsFile) // fails only for a malformed pattern
	for _, file := range checksums {
		if err := output.RemoveClaimed(filepath.Join(dir, file)); err != nil {
			return err
		}
	}
	in, out := io.Pipe()
	defer in.Close()
	go func() {
		chunks := bufio.NewWriterSize(out, chunkBytes)
		w := tar.NewWriter(chunks)
		out.CloseWithError(errors.Join(w.AddFS(os.DirFS(dir)), w.Close(), chunks.Flush()))
	}()
	return q.put(ctx, store, name, in)
}

// download calls read with the contents of an object in the NATS object store, and then verifies the
// object's digest.
func download(ctx context.Context, store jetstream.ObjectStore, name string, read func(io.Reader) error) error {
	info, err := store.GetInfo(ctx, name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(info.Size>>17)*time.Second)
	defer cancel()
	object, err := store.Get(ctx, name)
	if err != nil {
		return err
	}
	// A blocked read of an object ignores cancellation, so read through a pipe, which can be closed.
	in, out := io.Pipe()
	context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(out, object)
		out.CloseWithError(errors.Join(err, object.Close()))
	}()
	if err := read(in); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// extract unpacks the run directories of the given seeds from a worker's archive. It accepts only
// the file names that it expects, so the archive cannot choose a path. An error of the local file
// system is an *fs.PathError.
func extract(r io.Reader, w *run.Sweep, seeds []uint64) error {
	type file struct {
		path     string
		optional bool
	}
	expected := map[string]file{}
	for _, seed := range seeds {
		dir := w.RunDir(seed)
		for _, name := range []string{run.RecordFile, run.HistoryFile, run.TraceFile, run.PlanFile, run.ScriptFile, run.RejectedFile} {
			expected[filepath.Base(dir)+"/"+name] = file{filepath.Join(dir, name), name == run.RejectedFile}
		}
	}
	for in := tar.NewReader(r); ; {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if h.Typeflag == tar.TypeDir {
			continue
		}
		f, ok := expected[h.Name]
		if !ok || h.Typeflag != tar.TypeReg {
			return fmt.Errorf("unexpected entry %.100q", h.Name)
		}
		delete(expected, h.Name)
		if err := writeFile(f.path, in); err != nil {
			return err
		}
	}
	for name, f := range expected {
		if !f.optional {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return nil
}

func writeFile(path string, r io.Reader) error {
	return output.Stream(path, output.Unedited, func(w io.Writer) error {
		_, err := io.Copy(struct{ io.Writer }{w}, r) // File.ReadFrom would report errors of r as its own
		return err
	})
}
