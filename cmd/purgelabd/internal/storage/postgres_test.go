package storage_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"purgelab/cmd/purgelabd/internal/storage"
	"purgelab/cmd/purgelabd/internal/storage/storagetest"
	"purgelab/impl/storage/engine/store"
	"purgelab/model/op"
)

// postgres is a server that one test may reconfigure, with a store that has one log.
type postgres struct {
	*testing.T
	admin *pgx.Conn
	store storage.Store
	log   string
	state store.State
}

func TestPostgresHeals(t *testing.T) {
	t.Parallel()
	url, admin := storagetest.OwnPostgres(t)
	local := strings.Replace(url, "127.0.0.1", "database.invalid", 1) + "&hostaddr=127.0.0.1"
	for i, c := range []struct {
		name, url string
		run       func(*postgres)
	}{
		{"read-only spell", url, (*postgres).readOnlySpell},
		{"statement timeout", url + "&statement_timeout=2000", (*postgres).slowRemoval},
		{"abandoned commit", url, func(p *postgres) { p.missingStandby(true) }},
		{"cancelled commit", url + "&client_min_messages=error", func(p *postgres) { p.missingStandby(false) }},
		{"libpq parameters", local + "&keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&tcp_user_timeout=9000" +
			"&fallback_application_name=fallback&gssencmode=disable&sslcompression=0&ssl_min_protocol_version=TLSv1.2&client_encoding=auto",
			func(p *postgres) {
				p.await(`SELECT count(*) > 0 FROM pg_stat_activity WHERE application_name = 'fallback'`)
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, err := storage.Open(t.Context(), c.url)
			require.NoError(t, err)
			defer s.Close()
			p := &postgres{t, admin, s, fmt.Sprint("log-", i), store.State{Version: 1}}
			require.NoError(t, s.Commit(t.Context(), p.log, p.state, nil))
			c.run(p)
		})
	}
}

func (p *postgres) execute(statement string) {
	_, err := p.admin.Exec(p.Context(), statement)
	require.NoError(p, err)
}

func (p *postgres) await(query string) {
	eventually(p, func() error {
		var holds bool
		if err := p.admin.QueryRow(p.Context(), query).Scan(&holds); err != nil || holds {
			return err
		}
		return errors.New(query)
	})
}

func (p *postgres) append(bytes int) error {
	next, batches := appendOne(p.state, 1)
	batches[0].Data = make([]byte, bytes)
	err := p.store.Commit(p.Context(), p.log, next, batches)
	if err == nil {
		p.state = next
	}
	return err
}

func (p *postgres) readOnlySpell() {
	p.execute(`ALTER DATABASE postgres SET default_transaction_read_only = on`)
	p.execute(`SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`)
	eventually(p, func() error {
		if err := p.append(1); err == nil || !strings.Contains(err.Error(), "read-only") {
			return fmt.Errorf("expected a read-only error, got %v", err)
		}
		return nil
	})
	var readers errgroup.Group // they fill the pool
	for range 8 {
		readers.Go(func() error { _, err := p.store.Load(p.Context(), p.log); return err })
	}
	require.NoError(p, readers.Wait())
	p.execute(`ALTER DATABASE postgres RESET default_transaction_read_only`)
	_ = p.append(1)
	require.NoError(p, p.append(1))
}

func (p *postgres) slowRemoval() {
	for range 20 {
		eventually(p, func() error { return p.append(1 << 20) })
	}
	// The trigger makes a DELETE outlast the statement timeout, as large rows on a slow disk do.
	p.execute(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(2.2); RETURN NULL; END';
		CREATE TRIGGER slow BEFORE DELETE ON purgelab_batches EXECUTE FUNCTION slow()`)
	defer p.execute(`DROP FUNCTION slow CASCADE`)
	next, err := p.store.Remove(p.Context(), p.log, 0, p.state.End, 1024)
	require.NoError(p, err)
	require.Equal(p, op.Offset(16), next, "a chunk ends at 16 MiB")
	require.Len(p, readAll(p, p.store, p.log, 0), 4)
}

// missingStandby interrupts a COMMIT that waits for a standby, in the client or in the server.
func (p *postgres) missingStandby(clientGivesUp bool) {
	setStandby := func(name string) {
		p.execute(`ALTER SYSTEM SET synchronous_standby_names = '` + name + `'`)
		p.execute(`SELECT pg_reload_conf()`)
	}
	const waiting = `FROM pg_stat_activity WHERE wait_event = 'SyncRep'`
	setStandby("missing")
	defer setStandby("")

	// The setting takes effect a little later, and commits succeed until then.
	ctx, cancel := context.WithCancel(p.Context())
	defer cancel()
	failed := make(chan error)
	go func() {
		var err error
		for err == nil {
			var batches []store.Batch
			p.state, batches = appendOne(p.state, 1)
			err = p.store.Commit(ctx, p.log, p.state, batches)
		}
		failed <- err
	}()
	p.await(`SELECT count(*) > 0 ` + waiting)
	if clientGivesUp {
		cancel()
	}
	p.execute(`SELECT pg_cancel_backend(pid) ` + waiting)
	err := <-failed
	require.NotErrorIs(p, err, store.ErrNoEffect)
	require.NotErrorIs(p, err, context.DeadlineExceeded, "the cancelled commit succeeded, and the next one timed out")
	p.await(fmt.Sprintf(`SELECT version = %d FROM purgelab_logs WHERE log = '%s'`, p.state.Version, p.log))

	short, cancel := context.WithTimeout(p.Context(), time.Second)
	defer cancel()
	_, err = p.store.Load(short, p.log)
	require.Error(p, err, "the engine would acknowledge a commit that no standby has")

	setStandby("")
	eventually(p, func() error {
		state, err := p.store.Load(p.Context(), p.log)
		require.True(p, err != nil || state == p.state)
		return err
	})
}

func TestPostgresRefusesParametersThatItCannotHonour(t *testing.T) {
	for parameter, want := range map[string]string{
		"sslcrl=secret": "sslcrl is not supported", "gssencmode=require": "gssencmode is not supported",
		"hostaddr=secret": "must list IP addresses", "hostaddr=127.0.0.1,127.0.0.1": "2 addresses for 1 hosts",
		"keepalives_idle=secret": "keepalives_idle must be a whole number", "ssl_min_protocol_version=secret": "must be TLSv1",
	} {
		_, err := storage.Open(t.Context(), "postgres://user@127.0.0.1:1/database?"+parameter) // refused before it connects
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}
