package kafkacase

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Server says how to reach a server, and how to keep a case apart from its other users.
type Server struct {
	// Options configure a client. They include the addresses.
	Options []kgo.Opt
	// Prefix begins the name of each topic, group and transaction. Answers do not show it.
	Prefix string
	// Replicas is the replication factor of the topics.
	Replicas int
	// Epoch is the time, in milliseconds, from which the timestamps of a case count.
	Epoch int64
	// Timeout is the user's limit for a request. A request of a case has at least the time that Kafka's clients give it.
	Timeout time.Duration
}

// Session runs one case.
type Session struct {
	Server
	commands map[string]func(*command)
	client   *kgo.Client
	// offered holds the versions of each API that the server advertises.
	offered map[kmsg.Key]kmsg.ApiVersionsResponseApiKey
	// created lists the topics that may exist, with the prefix, and leaders the node of each of their partitions.
	created []string
	leaders map[partition]int32
	// epochs holds the leader epoch with which each partition began.
	epochs   map[partition]int32
	producer producer
	// offsetMaps has an entry for each partition that was created.
	offsetMaps map[partition]*offsetMap
	waivers    []string
}

type partition struct {
	topic string
	index int32
}

// NewSession returns a session, which the caller must Close. It does not contact the server.
func NewSession(server Server) (*Session, error) {
	client, err := kgo.NewClient(server.Options...)
	return &Session{
		Server: server, commands: commands, client: client,
		leaders: map[partition]int32{}, epochs: map[partition]int32{}, offsetMaps: map[partition]*offsetMap{},
	}, err
}

// Run returns the server's answer to each step. It ends early with the answer to a request that the server will
// not serve, or with an error if the answer is unknown.
func (s *Session) Run(ctx context.Context, c *Case) (answers []string, err error) {
	if err := s.connect(ctx); err != nil {
		return nil, err
	}
	s.waivers = c.waivers
	for _, step := range c.Steps {
		cmd := &command{Session: s, ctx: ctx, conn: s.client, patience: s.requestTimeout(), args: strings.Fields(step.Command)[1:], input: step.Input}
		err := cmd.run(func(cmd *command) { cmd.insist(c, &step) })
		if last, ok := errors.AsType[lastAnswer](err); ok {
			return append(answers, string(last)), nil
		} else if err != nil {
			return answers, fmt.Errorf("%s: %w", step.Command, err)
		}
		answers = append(answers, cmd.answer())
	}
	return answers, nil
}

// insist runs a step. It repeats an idempotent one after a transient error, and a fetch while that may be stale.
func (c *command) insist(of *Case, step *Step) {
	for stall := (Stall{Timeout: c.Timeout, Patience: c.Timeout}); ; c.out = nil {
		sent := time.Now()
		switch err := c.run(c.commands[step.verb()]); {
		case err == nil:
			stale := step.verb() == "fetch" && Waives(c.waivers, staleReads) && len(of.differences(step, c.answer())) > 0
			if !stale || !c.again(&stall, sent) {
				return
			}
		case !IsTransient(err) || errors.Is(err, ErrNotReady) || slices.Contains(ofElections, err) || !slices.Contains(idempotent, step.verb()):
			stop(err)
		case !c.again(&stall, sent):
			stop(fmt.Errorf("%w, for %s: %v", ErrKeepsFailing, c.Timeout, err))
		}
	}
}

// Close closes the session's connections, and returns the topics that it may have created.
func (s *Session) Close() (topics []string) {
	s.client.Close()
	return s.created
}

// command is one step while it runs.
type command struct {
	*Session
	ctx  context.Context
	conn *kgo.Client
	// patience bounds the wait for a response.
	patience time.Duration
	args     []string
	input    string
	out      []string
}

// lastAnswer is an answer that ends a case, such as a closed connection.
type lastAnswer string

func (a lastAnswer) Error() string { return string(a) }

// abort is the panic with which stop ends a command.
type abort struct{ error }

// stop ends the running command with an error, unless that is nil.
func stop(err error) {
	if err != nil {
		panic(abort{err})
	}
}

// run calls f, and returns the error with which it has stopped.
func (c *command) run(f func(*command)) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case abort:
			err = cause.error
		default:
			panic(cause)
		}
	}()
	f(c)
	return nil
}

func (c *command) answer() string { return strings.ReplaceAll(strings.Join(c.out, "\n"), c.Prefix, "") }

// onNewConnection returns a copy of the command that can run beside it. The caller must close its conn.
func (c *command) onNewConnection() *command {
	conn, err := kgo.NewClient(c.Options...)
	stop(err)
	other := *c
	other.conn = conn
	return &other
}

func (c *command) printf(format string, args ...any) {
	c.out = append(c.out, fmt.Sprintf(format, args...))
}

func (c *command) lookUp(key string) (string, bool) {
	for _, arg := range c.args {
		if name, value, _ := strings.Cut(arg, "="); name == key {
			return value, true
		}
	}
	return "", false
}

func (c *command) has(key string) bool {
	_, ok := c.lookUp(key)
	return ok
}

func (c *command) text(key string) string {
	value, _ := c.lookUp(key)
	return value
}

func (c *command) number(key string, otherwise int64) int64 {
	if !c.has(key) {
		return otherwise
	}
	return parse(c.text(key))
}

func parse(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	stop(err)
	return n
}

// partition returns the partition that the arguments "topic" and "p" name.
func (c *command) partition() partition {
	return partition{c.Prefix + c.text("topic"), int32(c.number("p", 0))}
}

// isolation returns the isolation level of a read.
func (c *command) isolation() int8 {
	if c.has("read-committed") {
		return readCommitted
	}
	return readUncommitted
}
