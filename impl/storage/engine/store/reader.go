package store

import "context"

// Reader is the read-only part of a Store that lists the logs and loads their states. Some databases
// can be opened as a Reader without disturbing the process that writes to them.
type Reader interface {
	Load(ctx context.Context, log string) (State, error)
	Logs(ctx context.Context, prefix string) ([]string, error)
}
