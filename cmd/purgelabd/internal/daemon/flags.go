package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/replica"
	"purgelab/internal/spelling"
)

// StorageVariable is the environment variable that replaces --storage. Unlike a flag, it
// keeps a password out of process listings.
const StorageVariable = "PURGELABD_STORAGE"

// Node 1 listens on these ports by default, and each further node on the next ones, so that
// a cluster on one machine needs no further flags.
const (
	httpPort  = 9480
	kafkaPort = 9092
)

// off is the address that disables the Kafka listener.
const off = "off"

// Flags are the settings of a node, as its command line gives them.
type Flags struct {
	// Configure, if not nil, edits the broker's configuration last. Tests inject faults with it.
	Configure func(*server.Config)

	data, storage, acceptStorage string

	id         int
	peers      []string
	peerListen string

	http, advertiseHTTP   string
	kafka, advertiseKafka string
	autoCreate            bool

	tlsCert, tlsKey, tlsCA string
	insecure               bool

	design, messages, bookmarks string

	compactOps, compactKeep, compactMiB int
	fileKiB, reserveMiB                 int
	timeout                             time.Duration
	connections, memoryMiB              int

	timers timerFlags

	bootIDFile, trace, defect string
	logLevel                  string
	logJSON                   bool
}

// NewFlags defines the server's flags in fs.
func NewFlags(fs *pflag.FlagSet) *Flags {
	f := &Flags{}
	fs.SortFlags = false
	fs.StringVar(&f.data, "data", "", "data `directory`; created if it is missing (required)")
	fs.StringVar(&f.storage, "storage", "", "`URL` of the storage engine (default: $"+StorageVariable+", or segment files)")
	fs.StringVar(&f.acceptStorage, "accept-storage", "", "start although the data directory and the storage do not match; the refusal gives the `token`")

	fs.IntVar(&f.id, "id", 0, "this node's place in --peers, from 1")
	fs.StringSliceVar(&f.peers, "peers", nil, "peer `addresses` (host:port) of all 3 or 5 nodes, in the order of their ids")
	fs.StringVar(&f.peerListen, "peer-listen", "", "`address` for other nodes (default: this node's entry in --peers)")

	fs.StringVar(&f.http, "http", "", fmt.Sprintf("`address` of the HTTP API (default: 127.0.0.1:%d, plus 1 for each further id)", httpPort))
	fs.StringVar(&f.kafka, "kafka", "", fmt.Sprintf("`address` of the Kafka API, or off (default: 127.0.0.1:%d, plus 1 for each further id)", kafkaPort))
	fs.StringVar(&f.advertiseHTTP, "advertise-http", "", "`address` at which clients reach the HTTP API (default: from --http)")
	fs.StringVar(&f.advertiseKafka, "advertise-kafka", "", "`address` at which clients reach the Kafka API (default: from --kafka)")
	fs.BoolVar(&f.autoCreate, "kafka-auto-create", false, "create a topic with one partition when a Kafka client first uses it")

	fs.StringVar(&f.tlsCert, "tls-cert", "", "PEM `file` of this node's certificate; enables mutual TLS on all listeners")
	fs.StringVar(&f.tlsKey, "tls-key", "", "PEM `file` of the certificate's key")
	fs.StringVar(&f.tlsCA, "tls-ca", "", "PEM `file` of the authority that signs the certificates of nodes and clients")
	fs.BoolVar(&f.insecure, "insecure", false, "allow listening beyond loopback without TLS; anyone who can connect can purge")

	fs.StringVar(&f.design, "design", replica.Ordered.String(), "default purge design of new topics: ordered, advance or reset-record")
	fs.StringVar(&f.messages, "messages", replica.Persisted.String(), "default durability of messages: persisted or replicated")
	fs.StringVar(&f.bookmarks, "bookmarks", replica.Persisted.String(), "default durability of bookmarks: persisted or replicated")

	c := host.ServerCompaction
	fs.IntVar(&f.compactOps, "compact-ops", c.Ops, "compact a journal that holds more ops than this")
	fs.IntVar(&f.compactMiB, "compact-mib", int(c.Bytes>>20), "compact a journal that is larger than this")
	fs.IntVar(&f.compactKeep, "compact-keep", -1, "ops that journal compaction keeps for slow replicas, within half of --compact-mib; -1: a tenth of --compact-ops")
	fs.IntVar(&f.reserveMiB, "reserve-mib", 0, "free disk space at which appends are refused (default: an eighth of the file system, at most 256)")
	fs.IntVar(&f.fileKiB, "file-kib", 0, "size at which journal and segment files roll; journal compaction drops whole files (default: 4 and 8 MiB)")
	f.timers.define(fs)
	fs.DurationVar(&f.timeout, "request-timeout", 10*time.Second, "how long an HTTP request waits for its answer; a slow client gets three times as long")
	fs.IntVar(&f.connections, "max-connections", 1024, "most client connections of each API")
	fs.IntVar(&f.memoryMiB, "request-memory", 256, "most `MiB` that the requests in progress hold together")

	fs.StringVar(&f.bootIDFile, "boot-id-file", "", "`file` whose content changes whenever unsynced writes were lost (default: the kernel's boot ID)")
	fs.StringVar(&f.trace, "trace", "", "new `file` that receives the trace of the first topic created, for purgelab trace validate; continued after a crash")
	fs.StringVar(&f.defect, "defect", "", "`name` of a bug to switch on; purgelab defects lists them")
	fs.StringVar(&f.logLevel, "log-level", "info", "trace, debug, info, warn, error or off")
	fs.BoolVar(&f.logJSON, "log-json", false, "log one JSON object per line")
	return f
}

// complete validates the flags and fills in the defaults that depend on other flags. It
// opens no socket and writes no file.
func (f *Flags) complete() (c server.Config, s listen.Security, err error) {
	f.storage = cmp.Or(f.storage, os.Getenv(StorageVariable))
	if err := cmp.Or(f.checkValues(), f.completeCluster()); err != nil {
		return c, s, err
	}
	if s, err = f.security(); err != nil {
		return c, s, err
	}
	if err := f.completeAddresses(s); err != nil {
		return c, s, err
	}
	if f.compactKeep < 0 {
		f.compactKeep = f.compactOps / 10
	}
	c = server.Config{
		Dir: f.data, AcceptStore: f.acceptStorage, ID: f.id, Peers: f.peers, PeerTLS: s.TLS, Tick: f.timers.tick,
		JournalBytes: f.fileKiB << 10, SegmentBytes: f.fileKiB << 10, ReserveBytes: int64(f.reserveMiB) << 20,
		Compact: replica.Compaction{Ops: f.compactOps, Bytes: int64(f.compactMiB) << 20, Keep: f.compactKeep},
	}
	if c.ElectionTicks, err = f.timers.electionTicks(); err != nil {
		return c, s, err
	}
	return c, s, cmp.Or(
		parse(&c.Design, "design", f.design, replica.ParseDesign),
		parse(&c.Policy.Messages, "messages", f.messages, replica.ParseDurability),
		parse(&c.Policy.Bookmarks, "bookmarks", f.bookmarks, replica.ParseDurability),
		parse(&c.Defects, "defect", f.defect, parseDefect),
		parse(&c.BootID, "boot-id-file", f.bootIDFile, readBootID),
	)
}

func parseDefect(name string) (defect.Set, error) {
	set, err := defect.Parse(name)
	if err != nil {
		return 0, fmt.Errorf("%w%s", err, spelling.Hint(name, defect.Names()))
	}
	return set, nil
}

func parse[T any](to *T, flag, value string, parse func(string) (T, error)) (err error) {
	if *to, err = parse(value); err != nil {
		return fmt.Errorf("--%s: %w", flag, err)
	}
	return nil
}

func (f *Flags) checkValues() error {
	const maxMiB = 1 << 20
	switch {
	case f.data == "":
		return errors.New("--data must name the data directory")
	case f.compactOps < 1 || f.compactKeep < -1 || f.compactKeep >= f.compactOps:
		return errors.New("--compact-ops must be positive, and --compact-keep below it")
	case f.compactMiB < 1 || f.compactMiB > maxMiB || f.memoryMiB < 1 || f.memoryMiB > maxMiB:
		return fmt.Errorf("--compact-mib and --request-memory must be between 1 and %d", maxMiB)
	case f.reserveMiB < 0 || f.reserveMiB > 1<<30:
		return fmt.Errorf("--reserve-mib must be between 1 and %d", 1<<30)
	case f.fileKiB < 0 || f.fileKiB > 1<<20:
		return fmt.Errorf("--file-kib must be between 1 and %d", 1<<20)
	case f.timers.tick < time.Millisecond || f.timers.tick > time.Hour || f.timeout < time.Millisecond || f.timeout > time.Hour:
		return errors.New("--tick and --request-timeout must be between 1ms and 1h")
	case f.connections < 1 || f.connections > 1<<20:
		return fmt.Errorf("--max-connections must be between 1 and %d", 1<<20)
	case hclog.LevelFromString(f.logLevel) == hclog.NoLevel:
		return fmt.Errorf("--log-level %q: must be one of trace, debug, info, warn, error, off", f.logLevel)
	}
	return nil
}

func (f *Flags) completeCluster() error {
	switch n := len(f.peers); {
	case n == 0 && (f.id != 0 && f.id != 1 || f.peerListen != ""):
		return errors.New("--id and --peer-listen need --peers")
	case n == 0:
		f.id = 1
		return nil
	case n != 3 && n != 5:
		return fmt.Errorf("--peers must list 3 or 5 nodes, this one included, not %d", n)
	case f.id < 1 || f.id > n:
		return fmt.Errorf("--id must give this node's place in --peers, from 1 to %d", n)
	}
	for i, addr := range f.peers {
		if err := checkDialable(addr); err != nil {
			return fmt.Errorf("--peers: %w", err)
		}
		if slices.Contains(f.peers[:i], addr) {
			return fmt.Errorf("--peers lists %s twice", addr)
		}
	}
	f.peerListen = cmp.Or(f.peerListen, f.peers[f.id-1])
	return nil
}

func checkDialable(addr string) error {
	host, port, err := listen.Split(addr)
	if err == nil && (listen.Wildcard(host) || port == 0) {
		err = fmt.Errorf("%s must name one host and port", addr)
	}
	return err
}

func (f *Flags) security() (s listen.Security, err error) {
	s.Insecure = f.insecure
	switch files := []string{f.tlsCert, f.tlsKey, f.tlsCA}; {
	case cmp.Or(files...) == "":
	case slices.Contains(files, ""):
		err = errors.New("mutual TLS needs all of --tls-cert, --tls-key and --tls-ca")
	case f.insecure:
		err = errors.New("--insecure and the TLS flags exclude each other")
	default:
		s.TLS, err = listen.LoadTLS(f.tlsCert, f.tlsKey, f.tlsCA)
	}
	return s, err
}

// completeAddresses fills in the default listen addresses, and validates all listen and advertised
// addresses before any socket is opened.
func (f *Flags) completeAddresses(s listen.Security) error {
	f.http = cmp.Or(f.http, net.JoinHostPort("127.0.0.1", strconv.Itoa(httpPort+f.id-1)))
	f.kafka = cmp.Or(f.kafka, net.JoinHostPort("127.0.0.1", strconv.Itoa(kafkaPort+f.id-1)))
	if f.kafka == off {
		f.kafka = ""
	}
	for _, a := range []struct {
		flag, addr string
		check      func(string) error
	}{
		{"--http", f.http, s.Check},
		{"--kafka", f.kafka, s.Check},
		{"--peer-listen (by default from --peers)", f.peerListen, s.Check},
		{"--advertise-http", f.advertiseHTTP, checkDialable},
		{"--advertise-kafka", f.advertiseKafka, checkDialable},
	} {
		if a.addr == "" {
			continue
		}
		if err := a.check(a.addr); err != nil {
			return fmt.Errorf("%s: %w", a.flag, err)
		}
	}
	return nil
}

// advertised returns the address to give to clients for a listener that was configured as addr and
// is bound to port. If addr means all interfaces, the host is the node's name in --peers, or else
// the machine's name.
func (f *Flags) advertised(addr string, port int) (string, error) {
	host, _, err := listen.Split(addr)
	if listen.Wildcard(host) && len(f.peers) > 0 {
		host, _, err = listen.Split(f.peers[f.id-1])
	} else if listen.Wildcard(host) {
		host, err = os.Hostname()
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), err
}
