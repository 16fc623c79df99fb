package powerfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// imageBytes is the size of an image. Its file is sparse.
	imageBytes = 8 << 30
	// shutdown is the ioctl FS_IOC_SHUTDOWN, and noLogFlush its flag that discards the log in memory.
	shutdown, noLogFlush = 0x8004587d, 2
	// busyTimeout bounds the wait for the kernel to release the files of a killed process.
	busyTimeout = 10 * time.Second
)

// Image is a real file system in a file, mounted through a loop device. A power loss keeps what the
// kernel has written to that device. The device has no volatile cache, and tears no write.
//
// The file has no name, and the device detaches when it is closed and unmounted. Only the mount can
// therefore outlive the process.
type Image struct {
	fileSystem
	kind, dir    string
	file, device *os.File
	// mounted stays set after CutPower, which sets down.
	mounted, down bool
	dev           uint64 // the device number of the mounted files
}

func mountImage(kind, dir string) (_ Volume, err error) {
	m := &Image{fileSystem: fileSystems[kind], kind: kind, dir: dir}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("could not mount an image with %s: %w", kind, err), m.Unmount())
		}
	}()
	if m.file, err = m.newFile(m.format); err != nil {
		return nil, err
	}
	if m.device, err = attach(m.file); err != nil {
		return nil, err
	}
	if err := m.mount(); err != nil {
		return nil, err
	}
	// A data directory begins empty, and Kafka refuses one with a foreign directory.
	if err := os.RemoveAll(filepath.Join(dir, "lost+found")); err != nil {
		return nil, err
	}
	return m, m.Sync()
}

// Start implements Volume.
func (m *Image) Start(cmd *exec.Cmd) error { return BetweenMounts(cmd.Start) }

// newFile creates a sparse file of the size of an image, calls fill, and removes the file's name.
func (m *Image) newFile(fill func(*os.File) error) (*os.File, error) {
	f, err := os.CreateTemp(filepath.Dir(m.dir), "image-")
	if err != nil {
		return nil, err
	}
	if err = f.Truncate(imageBytes); err == nil {
		err = fill(f)
	}
	if err = errors.Join(err, os.Remove(f.Name())); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (m *Image) format(f *os.File) error {
	var output bytes.Buffer
	cmd := exec.Command(m.mkfs[0], slices.Concat(m.mkfs[1:], []string{f.Name()})...)
	cmd.Stdout, cmd.Stderr = &output, &output
	err := BetweenMounts(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", m.mkfs[0], err, bytes.TrimSpace(output.Bytes()))
	}
	return nil
}

// attach returns a loop device that shows the file.
func attach(file *os.File) (*os.File, error) {
	control, err := os.OpenFile(loopControl, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	const attempts = 20 // another process may take the free device first
	for attempt := 1; ; attempt++ {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, fmt.Errorf("find a free loop device: %w", err)
		}
		device, err := os.OpenFile(fmt.Sprint("/dev/loop", n), os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		config := unix.LoopConfig{Fd: uint32(file.Fd()), Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &config); err == nil {
			return device, nil
		}
		device.Close()
		if !errors.Is(err, unix.EBUSY) || attempt == attempts {
			return nil, fmt.Errorf("attach %s: %w", device.Name(), err)
		}
	}
}

func (m *Image) mount() error {
	if err := unix.Mount(m.device.Name(), m.dir, m.kind, unix.MS_NODEV|unix.MS_NOSUID, m.options); err != nil {
		return fmt.Errorf("mount %s: %w", m.device.Name(), err)
	}
	var root unix.Stat_t
	err := unix.Stat(m.dir, &root)
	m.mounted, m.down, m.dev = true, false, uint64(root.Dev)
	return err
}

func (m *Image) unmount() error {
	for deadline := time.Now().Add(busyTimeout); m.mounted; time.Sleep(10 * time.Millisecond) {
		switch err := unix.Unmount(m.dir, 0); {
		case err == nil:
			m.mounted = false
			return nil
		case !errors.Is(err, unix.EBUSY) || time.Now().After(deadline):
			return fmt.Errorf("unmount %s: %w", m.dir, err)
		}
	}
	return nil
}

// Unmount implements Volume.
func (m *Image) Unmount() error {
	err := m.unmount()
	for _, f := range []*os.File{m.device, m.file} {
		if f != nil {
			err = errors.Join(err, f.Close())
		}
	}
	m.device, m.file = nil, nil
	return err
}

// Sync implements Volume.
func (m *Image) Sync() error {
	root, err := os.Open(m.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(root.Fd())), root.Close())
}

// CutPower implements Volume. It shuts the file system down without flushing anything. Older kernels
// cannot do that to btrfs; LosePower then continues on a copy.
func (m *Image) CutPower() error {
	if m.down {
		return nil
	}
	root, err := os.Open(m.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	// The ioctl must never reach a file system of the machine.
	var dir unix.Stat_t
	if err := unix.Fstat(int(root.Fd()), &dir); err != nil || !m.mounted || uint64(dir.Dev) != m.dev {
		return errors.Join(fmt.Errorf("the image is no longer mounted on %s", m.dir), err)
	}
	switch err := unix.IoctlSetPointerInt(int(root.Fd()), shutdown, noLogFlush); {
	case err == nil:
		m.down = true
	case !errors.Is(err, unix.ENOTTY) && !errors.Is(err, unix.EOPNOTSUPP):
		return fmt.Errorf("shut %s down: %w", m.kind, err)
	}
	return nil
}

// LosePower implements Volume. The kernel decides what is lost.
func (m *Image) LosePower(state State, _ *rand.Rand) (*Loss, error) {
	if state.NeedsFUSE() {
		return nil, fmt.Errorf("only the disk %s can keep, drop or tear a chosen change", FUSE)
	}
	if err := m.CutPower(); err != nil {
		return nil, err
	}
	if !m.down {
		return nil, m.continueOnCopy()
	}
	if err := m.unmount(); err != nil {
		return nil, err
	}
	return nil, m.mount()
}

// continueOnCopy mounts a copy of what has reached the device in place of the file system.
func (m *Image) continueOnCopy() error {
	snapshot, err := m.snapshot()
	if err != nil {
		return err
	}
	if err := m.Unmount(); err != nil {
		return errors.Join(err, snapshot.Close())
	}
	m.file = snapshot
	if m.device, err = attach(m.file); err != nil {
		return err
	}
	return m.mount()
}

// snapshot copies the image at a time when the device completes no write and has none in flight.
func (m *Image) snapshot() (*os.File, error) {
	for deadline := time.Now().Add(busyTimeout); time.Now().Before(deadline); {
		before, idle, err := m.writes()
		if err != nil {
			return nil, err
		}
		f, err := m.newFile(func(f *os.File) error { return copyData(f, m.file) })
		if err != nil {
			return nil, err
		}
		if after, stillIdle, _ := m.writes(); idle && stillIdle && after == before {
			return f, nil
		}
		f.Close()
	}
	return nil, fmt.Errorf("%s kept writing to %s", m.kind, m.device.Name())
}

// writes returns the device's counts of completed writes and discards, and whether no request is in flight.
func (m *Image) writes() (counts string, idle bool, err error) {
	const writes, inFlight, discards = 4, 8, 11 // see the kernel's Documentation/block/stat.rst
	text, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(m.device.Name()), "stat"))
	fields := strings.Fields(string(text))
	if err != nil || len(fields) <= discards {
		return "", false, fmt.Errorf("read the statistics of %s: %w", m.device.Name(), errors.Join(err, io.ErrUnexpectedEOF))
	}
	return fields[writes] + " " + fields[discards], fields[inFlight] == "0", nil
}

// copyData copies the parts of a sparse file that hold data.
func copyData(to, from *os.File) error {
	for end := int64(0); ; {
		start, err := from.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return nil
		}
		if err == nil {
			end, err = from.Seek(start, unix.SEEK_HOLE)
		}
		if err == nil {
			_, err = io.Copy(io.NewOffsetWriter(to, start), io.NewSectionReader(from, start, end-start))
		}
		if err != nil {
			return err
		}
	}
}
