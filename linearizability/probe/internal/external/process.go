package external

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"purgelab/linearizability/probe/internal/cluster"
	"purgelab/linearizability/probe/internal/target"
)

// maxLine limits the length of one response line from the adapter program, in bytes.
const maxLine = 16 << 20

// program is a client's way to the adapter program.
type program interface {
	// call sends one request for b's topic and, if the response has the type "ok", returns its value.
	// The kind of the request is that of kindOf.
	call(ctx context.Context, b *broker, f, kind string, value []byte) (json.RawMessage, error)
	close()
}

// process is one process of the adapter program.
type process struct {
	*cluster.Process
	stdin, stdout *os.File
	lines         *bufio.Scanner
}

// start starts a process that connects to the node with this index, modulo their number.
func (b *broker) start(node int) (*process, error) {
	childIn, stdin, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer childIn.Close()
	stdout, childOut, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, stdin.Close())
	}
	defer childOut.Close()
	command := cluster.Command{Args: b.Command, Env: []string{"PURGELAB_TOPIC=" + b.Topic}}
	if len(b.Addrs) > 0 {
		command.Env = append(command.Env, "PURGELAB_ADDR="+b.Addrs[node%len(b.Addrs)])
	}
	p, err := cluster.StartPiped(command, "", filepath.Join(b.Logs, logFile), childIn, childOut)
	if err != nil {
		return nil, target.Setup(errors.Join(err, stdin.Close(), stdout.Close()))
	}
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, maxLine)
	return &process{p, stdin, stdout, lines}, nil
}

// close ends the program's input, and kills the program if it does not exit.
func (p *process) close() {
	p.stdin.Close()
	select {
	case <-p.Done():
	case <-time.After(time.Second):
	}
	p.Kill()
	p.stdout.Close()
}

func (p *process) call(ctx context.Context, b *broker, f, kind string, value []byte) (json.RawMessage, error) {
	defer context.AfterFunc(ctx, func() { p.stdout.Close() })()
	topic := ""
	if b.worker != nil {
		topic = fmt.Sprintf(`"topic":%q,`, b.Topic)
	}
	if _, err := fmt.Fprintf(p.stdin, "{%s\"f\":%q,\"value\":%s}\n", topic, f, value); err != nil || !p.lines.Scan() {
		if ctx.Err() != nil {
			p.Kill() // it must not send the request after the client has given up
			return nil, ctx.Err()
		}
		if errors.Is(p.lines.Err(), bufio.ErrTooLong) {
			return nil, invalid(f, fmt.Errorf("the line exceeds %d MiB", maxLine>>20))
		}
		return nil, b.exited(ctx, kind)
	}
	b.exits.note(kind, true)
	return b.parse(f, p.lines.Bytes())
}
