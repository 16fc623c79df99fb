package storeproxy

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"purgelab/impl/vfs/powerfs"
)

// session relays one connection to Postgres. A call is a Query or a Bind, at which a statement takes its snapshot. A
// call fails by the loss of its connection, which rolls back an open transaction, or by an SQL error; see abort.
//
// Messages are framed here and passed on as they came, because pgproto3 can decode those of a login only if it
// follows the authentication method.
type session struct {
	*Proxy
	client, server *bufio.ReadWriter
	// answered holds, by round, the functions that Intercept wants called when the server has replied. A round is the
	// exchange up to one ReadyForQuery message, and the login is round 0.
	answered sync.Map
	// aborted holds, by round, the statements that abort has replaced.
	aborted sync.Map
}

func (p *Proxy) servePostgres(ctx context.Context) {
	for {
		conn, err := p.listener.Accept()
		if err != nil {
			return
		}
		go p.relay(ctx, conn)
	}
}

func (p *Proxy) relay(ctx context.Context, client net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	buffered := func(conn net.Conn) *bufio.ReadWriter {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return bufio.NewReadWriter(bufio.NewReader(conn), bufio.NewWriter(conn))
	}
	s := &session{Proxy: p, client: buffered(client)}
	startup := s.readStartup()
	if startup == nil {
		return
	}
	server, err := p.dial(ctx)
	if err != nil {
		return
	}
	if s.server = buffered(server); pass(startup, s.client, s.server) {
		go func() {
			defer cancel()
			s.relayReplies()
		}()
		s.relayRequests(newTransaction(startup))
	}
}

// readStartup declines encryption, and returns the first other message, or nil.
func (s *session) readStartup() []byte {
	for declined := false; ; declined = true {
		if first, err := s.client.Peek(1); err == nil && first[0] == tlsHandshake {
			s.fail(ErrTLS)
			return nil
		}
		m, err := readMessage(s.client, 0)
		if err != nil {
			if declined {
				s.declined.CompareAndSwap(nil, new(time.Now()))
			}
			return nil
		}
		if new(pgproto3.SSLRequest).Decode(m[4:]) != nil && new(pgproto3.GSSEncRequest).Decode(m[4:]) != nil {
			s.plain.Store(true)
			return m
		}
		if s.client.WriteByte('N') != nil || s.client.Flush() != nil {
			return nil
		}
	}
}

func (s *session) relayRequests(open *transaction) {
	prepared, round, copyRound := map[string]statement{}, 1, 1
	for {
		m, err := readMessage(s.client, 1)
		if err != nil {
			return
		}
		var parse pgproto3.Parse
		var bind pgproto3.Bind
		var query pgproto3.Query
		sql, own := statement{}, round
		switch tag, body := m[0], m[5:]; {
		case tag == 'P' && parse.Decode(body) == nil:
			prepared[parse.Name] = newStatement(parse.Query)
		case tag == 'B' && bind.Decode(body) == nil:
			sql, copyRound = prepared[bind.PreparedStatement], round
		case tag == 'Q' && query.Decode(body) == nil:
			sql, round, copyRound = newStatement(query.String), round+1, round+1
		case tag == 'C' && bytes.HasPrefix(body, []byte("S")): // Close of a statement
			delete(prepared, strings.TrimSuffix(string(body[1:]), "\x00"))
		case tag == 'S' || tag == 'F': // Sync, FunctionCall
			round++
		case tag == 'c' || tag == 'f': // the end of a COPY, during which the server has ignored each Sync
			round = copyRound
		}
		if sql.name != "" {
			possible := canAbort(m, sql, open)
			c := open.next(sql, bind.Parameters)
			if !possible {
				c.Impossible = powerfs.Aborts
			}
			m = s.admit(m, sql, c, own)
		}
		if m == nil || !pass(m, s.client, s.server) {
			return
		}
	}
}

// admit applies the faults to the call of message m. It returns what the server gets, or nil to end the connection.
func (s *session) admit(m []byte, sql statement, c powerfs.Call, round int) []byte {
	if s.server.Flush() != nil { // the earlier statements of a pipeline do not wait
		return nil
	}
	switch failure, answered := s.intercept(c); {
	case failure == powerfs.Aborts:
		s.aborted.Store(round, sql)
		return abort(m, sql)
	case failure != "":
		return nil
	case answered != nil:
		s.answered.Store(round, answered)
	}
	return m
}

func (s *session) relayReplies() {
	for round := 0; ; {
		m, err := readMessage(s.server, 1)
		if err != nil {
			return
		}
		switch m[0] {
		case 'Z': // ReadyForQuery
			round++
		case 'C', 'E', 's': // CommandComplete, ErrorResponse, PortalSuspended
			var refusal pgproto3.ErrorResponse
			if round == 0 && refusal.Decode(m[5:]) == nil && demandsTLS.MatchString(refusal.Message) {
				s.fail(errors.Join(errors.New("the server of --store allows this user no plain connection"), ErrTLS))
			}
			if answered, ok := s.answered.LoadAndDelete(round); ok && !answered.(func() bool)() {
				return
			}
			if sql, ok := s.aborted.Load(round); ok {
				m = asConflict(m, sql.(statement))
			}
		}
		if !pass(m, s.server, s.client) {
			return
		}
	}
}

// readMessage returns a whole message, whose length follows a tag of 0 or 1 bytes.
func readMessage(from *bufio.ReadWriter, tag int) ([]byte, error) {
	head, err := from.Peek(tag + 4)
	if err != nil {
		return nil, err
	}
	length := int64(int32(binary.BigEndian.Uint32(head[tag:])))
	if length < 4 {
		return nil, errors.New("not a message of Postgres")
	}
	var m bytes.Buffer // grows only with the bytes that really come
	_, err = io.CopyN(&m, from, int64(tag)+length)
	return m.Bytes(), err
}

// pass writes a message, and flushes it unless more have arrived. It reports whether the connection is still open.
func pass(m []byte, from, to *bufio.ReadWriter) bool {
	_, err := to.Write(m)
	return err == nil && (from.Reader.Buffered() > 0 || to.Flush() == nil)
}

var demandsTLS = regexp.MustCompile(`no encryption|SSL off|SSL.* required`)
