// Package daemon turns the server's flags into a running node: it opens the listeners, the
// storage engine and the broker, starts the APIs, and stops them in the reverse order.
package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/hashicorp/go-hclog"

	"purgelab/cmd/purgelabd/internal/httpapi"
	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/metrics"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/impl/storage/engine/store"
)

// drainTimeout is how long Close waits for the requests in progress.
const drainTimeout = 2 * time.Second

// ErrUsage marks an error in the flags.
var ErrUsage = errors.New("invalid flags")

type usageError struct{ error }

func (e usageError) Unwrap() []error { return []error{e.error, ErrUsage} }

// Daemon is a running node.
type Daemon struct {
	Broker *server.Broker
	// HTTP and Kafka are the advertised addresses. Kafka is empty if that API is off.
	HTTP, Kafka string

	flags    Flags
	security listen.Security
	log      hclog.Logger
	failed   chan error     // receives the error of an API that stops by itself
	closers  []func() error // in the order of opening
	serving  sync.WaitGroup
}

// Start starts a node that logs to out. It does not wait for the other nodes. The context
// bounds only the start. The caller must Close the node.
func Start(ctx context.Context, f *Flags, out io.Writer) (*Daemon, error) {
	d := &Daemon{flags: *f, failed: make(chan error, 2)}
	config, security, err := d.flags.complete()
	if err != nil {
		return nil, usageError{err}
	}
	d.security = security
	d.log = hclog.New(&hclog.LoggerOptions{Output: out, Level: hclog.LevelFromString(f.logLevel), JSONFormat: f.logJSON})
	config.Logger = d.log
	if err := d.start(ctx, config); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	d.log.Info("started", "version", Version(), "id", config.ID, "data", config.Dir, "http", d.HTTP, "kafka", d.Kafka, "tls", security.TLS != nil)
	if f.insecure {
		d.log.Warn("--insecure: anyone who can connect can read, write and purge")
	}
	if f.defect != "" {
		d.log.Warn("a defect is switched on; this node may lose data", "defect", f.defect)
	}
	return d, nil
}

func (d *Daemon) start(ctx context.Context, config server.Config) (err error) {
	f := &d.flags
	httpListener, err := d.listen("--http", f.http, &f.advertiseHTTP)
	if err != nil {
		return err
	}
	d.HTTP, config.HTTPAddr = f.advertiseHTTP, f.advertiseHTTP
	var kafkaListener *listen.Listener
	if f.kafka != "" {
		if kafkaListener, err = d.listen("--kafka", f.kafka, &f.advertiseKafka); err != nil {
			return err
		}
		d.Kafka, config.KafkaAddr = f.advertiseKafka, f.advertiseKafka
	}
	if f.peerListen != "" {
		if config.PeerListener, err = d.bind("--peer-listen", f.peerListen); err != nil {
			return err
		}
	}
	if err := d.openBroker(ctx, config); err != nil {
		return err
	}

	budget := listen.NewBudget(int64(f.memoryMiB) << 20)
	registry := metrics.New(metrics.Config{Status: d.Broker.Status, RequestMemory: budget.Used, Version: Version()})
	host, _, _ := net.SplitHostPort(d.HTTP)
	api := httpapi.New(httpapi.Config{
		Broker: d.Broker, Budget: budget, Metrics: registry, Timeout: f.timeout, Host: host, Policy: config.Policy,
		Version: Version(), Logger: d.log.Named("http"),
	})
	d.serve("HTTP", func() error { return api.Serve(httpListener) }, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
		defer cancel()
		api.Close(ctx)
		return nil
	})
	if kafkaListener != nil {
		kafka := kafkaapi.New(kafkaapi.Config{
			Broker: d.Broker, Budget: budget, Metrics: registry, TransferTimeout: 3 * f.timeout, AutoCreate: f.autoCreate, Logger: d.log.Named("kafka"),
		})
		d.serve("Kafka", func() error { return kafka.Serve(kafkaListener) }, func() error {
			kafka.Close()
			return nil
		})
	}
	return nil
}

// openBroker opens the broker with its database and its trace file, if the flags name them.
func (d *Daemon) openBroker(ctx context.Context, config server.Config) (err error) {
	if url := d.flags.storage; url != "" {
		db := &storage.Deferred{URL: url}
		config.Store, config.StoreKind, d.closers = db, storage.Kind(url), append(d.closers, db.Close)
		config.StoreSkipsFsync = storage.SkipsFsync(url)
		config.OpenStore = func(check func(context.Context, store.Reader) error) error {
			err := db.Open(ctx, check)
			if err == nil {
				d.log.Info("opened storage", "url", storage.Redact(url))
			}
			return err
		}
	}
	if path := d.flags.trace; path != "" {
		file, failed := server.OpenTraceFile(path)
		if failed != nil {
			return fmt.Errorf("--trace: %w", failed)
		}
		config.Trace, d.closers = file, append(d.closers, file.Close)
		defer func() {
			if err != nil {
				file.Discard()
			}
		}()
	}
	if d.flags.Configure != nil {
		d.flags.Configure(&config)
	}
	if d.Broker, err = server.Open(config); err != nil {
		return err
	}
	d.closers = append(d.closers, d.Broker.Close)
	return nil
}

func (d *Daemon) bind(flag, addr string) (net.Listener, error) {
	l, err := d.security.Bind(addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	d.closers = append(d.closers, func() error {
		l.Close() // the server that uses l may have closed it already
		return nil
	})
	return l, nil
}

// listen opens a listener for clients, and derives its advertised address if none is given.
func (d *Daemon) listen(flag, addr string, advertised *string) (*listen.Listener, error) {
	l, err := d.bind(flag, addr)
	if err == nil && *advertised == "" {
		*advertised, err = d.flags.advertised(addr, l.Addr().(*net.TCPAddr).Port)
	}
	if err != nil {
		return nil, err
	}
	return listen.Limit(l, d.flags.connections, d.security.TLS), nil
}

// serve starts a goroutine that calls run to serve a client API (HTTP or Kafka), and registers stop
// for Close to call.
func (d *Daemon) serve(name string, run, stop func() error) {
	d.closers = append(d.closers, stop)
	d.serving.Go(func() {
		if err := run(); err != nil {
			d.failed <- fmt.Errorf("the %s API stopped: %w", name, err)
		}
	})
}

// Run serves until ctx is done or the node fails, and then closes it.
func (d *Daemon) Run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if padding != nil { // the node has the process to itself, and the environment does not tune the collector
		go d.limitHeap(ctx)
	}
	select {
	case <-ctx.Done():
	case <-d.Broker.Done():
	case err = <-d.failed:
	}
	d.log.Info("stopping")
	if err = errors.Join(err, d.Close()); err == nil {
		d.log.Info("stopped")
	}
	return err
}

// Close stops the node cleanly.
func (d *Daemon) Close() error {
	var errs []error
	for _, stop := range slices.Backward(d.closers) {
		errs = append(errs, stop())
	}
	d.closers = nil
	d.serving.Wait()
	return errors.Join(errs...)
}

// readBootID returns a hash of the first 4 KiB of the file that --boot-id-file names. A change in
// this ID tells the node that unsynced writes were lost. An empty path gives 0, which makes the node
// use the kernel's boot ID.
func readBootID(path string) (uint64, error) {
	if path == "" {
		return 0, nil
	}
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, 4<<10))
	if err == nil && len(content) == 0 {
		err = fmt.Errorf("%s is empty", path)
	}
	return max(xxhash.Sum64(content), 1), err
}

// Version returns the revision that the program was built from.
func Version() string {
	revision, modified := "unknown", ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				revision = s.Value[:min(len(s.Value), 12)]
			} else if s.Key == "vcs.modified" && s.Value == "true" {
				modified = "-modified"
			}
		}
	}
	return revision + modified
}
