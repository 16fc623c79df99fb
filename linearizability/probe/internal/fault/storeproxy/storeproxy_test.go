package storeproxy

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"purgelab/impl/vfs/powerfs"
)

func startFor(t *testing.T, kind string, store net.Listener) *Proxy {
	p, err := Start(Server{kind, store.Addr().String()})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return p
}

func listen(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

func dial(t *testing.T, p *Proxy) net.Conn {
	conn, err := net.Dial("tcp", p.Addr())
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestParseDropsTheLogin(t *testing.T) {
	s, err := Parse("postgresql://user:secret@127.0.0.1/db?password=secret")
	require.NoError(t, err)
	require.Equal(t, "postgres://127.0.0.1:5432", s.String())
	for url, want := range map[string]string{
		"https://u:secret@127.0.0.1": "no TLS", "postgres://u:secret@127.0.0.1?sslmode=require": "no TLS", "u:secret@%": "expected", "s3://secret": "expected",
	} {
		_, err := Parse(url)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestStatementNames(t *testing.T) {
	for sql, want := range map[string]string{
		"-- it's from a file\nDELETE FROM public.\"record\" WHERE id = $1": "delete/record",
		"select $1, $2 from topic":                "select/topic",
		"alter role r password 'from secret'":     "alter",
		"alter role r password $x$from secret$x$": "alter",
		"/* ping */ ;":                            "",
	} {
		require.Equal(t, want, statementName(sql))
	}
}

func TestSignedPartsOfARequestStay(t *testing.T) {
	const target = "/bucket/a%2Fb//c?z=1;2&X-Amz-Credential=secret&a"
	got := make(chan []string, 1)
	store := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got <- []string{r.Host, r.RequestURI, r.Header.Get("Authorization"), r.Header.Get("Content-Length"), string(body)}
	}))
	defer store.Close()
	p := startFor(t, powerfs.HTTP, store.Listener)
	for failure, status := range map[powerfs.Failure]int{powerfs.FailsBefore: 400, powerfs.FailsAfter: 500} {
		w := p.Watch(powerfs.Trap{Selector: powerfs.Selector{Kind: powerfs.HTTP, Pattern: "PUT/bucket/a/b/c", Nth: 1}, Failure: failure})
		request, err := http.NewRequest(http.MethodPut, "http://"+p.Addr()+target, strings.NewReader("body"))
		require.NoError(t, err)
		request.Header.Set("Authorization", "signature")
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, status, response.StatusCode)
		w.Close()
		if failure == powerfs.FailsAfter {
			require.Equal(t, []string{p.Addr(), target, "signature", "4", "body"}, <-got)
		}
		require.Empty(t, got)
	}
}

func TestTLSIsRefused(t *testing.T) {
	for _, kind := range powerfs.StoreKinds {
		p := startFor(t, kind, listen(t))
		require.Error(t, tls.Client(dial(t, p), &tls.Config{ServerName: "store"}).Handshake())
		require.ErrorIs(t, p.Err(), ErrTLS)
	}
	p := startFor(t, powerfs.SQL, listen(t))
	conn, reply := dial(t, p), []byte{0}
	send(t, conn, &pgproto3.SSLRequest{})
	_, err := conn.Read(reply)
	require.NoError(t, err)
	require.Equal(t, "N", string(reply))
	require.NoError(t, p.Err(), "the client may go on without TLS")
	conn.Close()
	require.Eventually(t, func() bool { return p.Err() == ErrTLS }, time.Minute, time.Millisecond)

	// With sslmode=prefer, pgx opens a second connection.
	send(t, dial(t, p), &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30})
	require.Eventually(t, func() bool { return p.Err() == nil }, time.Minute, time.Millisecond)
}

func send(t *testing.T, conn net.Conn, messages ...pgproto3.Message) (sent []byte) {
	var err error
	for _, m := range messages {
		sent, err = m.Encode(sent)
		require.NoError(t, err)
	}
	_, err = conn.Write(sent)
	require.NoError(t, err)
	return sent
}

func TestOnlyTheReplyToTheFailedStatementIsLost(t *testing.T) {
	store := listen(t)
	p := startFor(t, powerfs.SQL, store)
	p.Watch(powerfs.Trap{Selector: powerfs.Selector{Kind: powerfs.SQL, Pattern: "commit", Nth: 1}, Failure: powerfs.FailsAfter})
	expect := func(conn net.Conn, want []byte) {
		got := make([]byte, len(want))
		_, err := io.ReadFull(conn, got)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	client, sync := dial(t, p), &pgproto3.Sync{}
	sent := send(t, client, &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30},
		&pgproto3.Parse{Query: "copy record from stdin"}, &pgproto3.Bind{}, &pgproto3.Execute{}, sync, &pgproto3.CopyDone{}, sync,
		&pgproto3.Query{String: "commit"})
	server, err := store.Accept()
	require.NoError(t, err)
	expect(server, sent)
	ready, complete := &pgproto3.ReadyForQuery{TxStatus: 'I'}, &pgproto3.CommandComplete{}
	expect(client, send(t, server, ready, complete, ready))
	send(t, server, complete, ready)
	server.Close()
	rest, _ := io.ReadAll(client)
	require.Empty(t, rest)
}

func TestQueryWithSeveralStatementsIsMarked(t *testing.T) {
	for sql, want := range map[string]bool{
		"select 1; update t set a = 1": true, "do $$ begin delete from t; delete from u; end $$": true, "call purge(1)": true,
		"select ';' -- ;\n;": false, `select "a;b" from t; `: false,
	} {
		require.Equal(t, want, newStatement(sql).compound, sql)
	}
}

func TestFailedCommitEndsItsTransaction(t *testing.T) {
	store := listen(t)
	p := startFor(t, powerfs.SQL, store)
	p.Watch(powerfs.Trap{Selector: powerfs.Selector{Kind: powerfs.SQL, Pattern: "commit", Nth: 1}, Failure: powerfs.Aborts})
	conn := dial(t, p)
	send(t, conn, &pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "test"}},
		&pgproto3.Query{String: "BEGIN ISOLATION LEVEL SERIALIZABLE"}, &pgproto3.Query{String: "COMMIT"})
	accepted, err := store.Accept()
	require.NoError(t, err)
	client, server := pgproto3.NewFrontend(conn, conn), pgproto3.NewBackend(accepted, accepted)
	_, err = server.ReceiveStartupMessage()
	require.NoError(t, err)
	_, err = server.Receive()
	require.NoError(t, err)
	query, err := server.Receive()
	require.NoError(t, err)
	require.Equal(t, &pgproto3.Query{String: "rollback; select " + missingColumn}, query)

	ready := &pgproto3.ReadyForQuery{TxStatus: 'I'}
	send(t, accepted, ready, ready, &pgproto3.CommandComplete{}, &pgproto3.ErrorResponse{Message: missingColumn})
	for range 2 { // the ends of the login and of BEGIN
		_, err = client.Receive()
		require.NoError(t, err)
	}
	reply, err := client.Receive()
	require.NoError(t, err)
	require.Equal(t, "40001", reply.(*pgproto3.ErrorResponse).Code)
}

func TestDeleteObjectsFailsInItsBody(t *testing.T) {
	w := httptest.NewRecorder()
	refuse(w, httptest.NewRequest(http.MethodPost, "/bucket?delete", strings.NewReader("<Delete><Object><Key>a&amp;b</Key></Object></Delete>")), powerfs.FailsKeys)
	require.Equal(t, http.StatusOK, w.Code)
	require.Contains(t, w.Body.String(), "<Error><Key>a&amp;b</Key><Code>InternalError</Code>")
}

func TestOnlyASerializableCommitCanFailToSerialize(t *testing.T) {
	for statements, want := range map[string]bool{
		"|begin":                                 false,
		"|BEGIN ISOLATION LEVEL READ COMMITTED":  false,
		"|begin isolation level repeatable read": false,
		"|start transaction isolation level serializable, read write":                                 true,
		"|begin|set transaction isolation level serializable":                                         true,
		"|begin; set local transaction_isolation = 'serializable'":                                    true,
		"|begin isolation level serializable|commit|begin":                                            false,
		"|begin|insert into t values ('isolation level serializable')":                                false,
		"|set session characteristics as transaction isolation level serializable|begin":              true,
		"|set default_transaction_isolation to 'serializable'|begin|commit|begin":                     true,
		"|set default_transaction_isolation = serializable":                                           false,
		"default_transaction_isolation\x00serializable\x00|begin":                                     true,
		"options\x00-c default_transaction_isolation=repeatable\\ read\x00|begin":                     false,
		"options\x00-c default_transaction_isolation=serializable\x00|begin":                          true,
		"default_transaction_isolation\x00serializable\x00|reset default_transaction_isolation|begin": false,
		"default_transaction_isolation\x00serializable\x00|begin isolation level read committed":      false,
	} {
		sent := strings.Split(statements, "|")
		open := newTransaction([]byte(sent[0]))
		for _, sql := range sent[1:] {
			open.next(newStatement(sql), nil)
		}
		require.Equal(t, want, canAbort([]byte("Q"), newStatement("commit"), open), statements)
		require.False(t, canAbort([]byte("B"), newStatement("commit"), open), statements)
		require.True(t, canAbort([]byte("B"), newStatement("delete from t"), open), statements)
	}
}

func TestOnlyDeleteObjectsFailsForItsKeys(t *testing.T) {
	for target, want := range map[string]bool{"/bucket?delete": true, "/bucket/key?uploads": false, "/bucket/key?uploadId=1": false} {
		c := callOf(httptest.NewRequest(http.MethodPost, target, nil))
		c.Kind = powerfs.HTTP
		require.Equal(t, want, slices.Contains(c.Failures(), powerfs.FailsKeys), target)

		var store powerfs.Store
		store.Watch(powerfs.Trap{Selector: powerfs.Selector{Kind: c.Kind, Pattern: c.Path, Nth: 1}, Failure: powerfs.FailsKeys})
		failure, _ := store.Intercept(c)
		require.Equal(t, want, failure != "", target)
	}
}
