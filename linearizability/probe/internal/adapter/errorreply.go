package adapter

import (
	"errors"
	"net/http"
	"slices"

	"purgelab/internal/secrets"
)

var (
	// ErrReply marks an error with which the broker itself answered, and that it does not document as
	// temporary. Use IsReply to test for it.
	ErrReply = errors.New("the broker returned an error")
	// ErrLimit marks a refusal that the broker's configuration demands: a quota, a size limit, a missing
	// permission or a disabled request. It is no violation, and before any fault it ends the probe.
	ErrLimit = errors.New("a limit of the broker")
	// ErrBusy marks a reply in which the broker says that it had no time for the request.
	ErrBusy = errors.New("the broker is busy")
)

// Reply marks err with ErrReply. The error's text is unchanged.
func Reply(err error) error { return marked{err, ErrReply} }

// Busy marks err with ErrBusy. The error's text is unchanged.
func Busy(err error) error { return marked{err, ErrBusy} }

// Limit marks err with ErrLimit. The error's text is unchanged.
func Limit(err error) error { return marked{err, ErrLimit} }

// IsReply reports whether err is the broker's own error, and not the result of a limit. The checker
// accuses a broker that keeps giving such errors.
func IsReply(err error) bool { return errors.Is(err, ErrReply) && !errors.Is(err, ErrLimit) }

// Redact returns an error of a client or a Broker with a text that a report may quote. The probe's own errors stay, because
// their quotations have passed q.
func Redact(err error, q *secrets.Quoter) error {
	is := func(marks ...error) bool {
		return slices.ContainsFunc(marks, func(mark error) bool { return errors.Is(err, mark) })
	}
	_, violation := errors.AsType[*Violation](err)
	_, internal := errors.AsType[*InternalError](err)
	switch {
	case err == nil || q == nil || violation || internal:
		return err
	case is(ErrReply, ErrLimit, ErrBusy) || Status(err) != 0:
		return reworded{err, q.Text(err.Error())}
	case is(ErrProtocol, ErrExited, ErrSetup):
		return err
	}
	return reworded{err, q.ClientError(err.Error())}
}

type reworded struct {
	error
	text string
}

func (e reworded) Error() string { return e.text }
func (e reworded) Unwrap() error { return e.error }

// Is matches ErrReply for the statuses that blame the request or a bug of the server, and ErrLimit for
// those of a limit.
func (e *StatusError) Is(target error) bool {
	switch e.Status {
	case http.StatusBadRequest, http.StatusNotFound, http.StatusInternalServerError:
		return target == ErrReply
	case http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusRequestEntityTooLarge, http.StatusRequestHeaderFieldsTooLarge,
		http.StatusNotImplemented, http.StatusInsufficientStorage:
		return target == ErrLimit
	}
	return false
}
