package kafkacase

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	// ErrNotReady means that the server has kept answering with an error that should pass.
	ErrNotReady = errors.New("the server is not ready")
	// ErrKeepsFailing means that a request has got only retriable errors, although the server was not slow; see Stall.
	ErrKeepsFailing = errors.New("each attempt fails at once")

	errNoResponse = errors.New("no response")
	errSlow       = errors.New("the server is too slow to make progress; raise --timeout")
)

// IsClosed reports whether a request has failed because the server closed its connection.
func IsClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
}

// Unparsable is the error of a response that has arrived whole, and breaks the protocol's encoding.
type Unparsable struct {
	Key   kmsg.Key
	Cause error
}

func (u *Unparsable) Error() string {
	return fmt.Sprintf("a %s response cannot be parsed: %v", u.Key.Name(), u.Cause)
}

// MarkUnparsable returns the error of a request as an Unparsable if it is one, and otherwise unchanged. Package kmsg
// has a private copy of kbin, so only the text identifies that error.
func MarkUnparsable(req kmsg.Request, err error) error {
	if err != nil && strings.HasPrefix(err.Error(), kbin.ErrNotEnoughData.Error()) {
		return &Unparsable{kmsg.Key(req.Key()), err}
	}
	return err
}

// ofElections lists the retriable errors that a correct server may give at once for a long time.
var ofElections = []error{
	kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.OffsetNotAvailable,
	kerr.NotCoordinator, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotController, kerr.ThrottlingQuotaExceeded,
}

// IsTransient reports whether an error says nothing about its request. Kafka also marks as retriable the errors
// with which it answers a wrong name or checksum.
func IsTransient(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && code.Retriable && !slices.Contains([]*kerr.Error{kerr.UnknownTopicOrPartition, kerr.UnknownTopicID, kerr.CorruptMessage}, code)
}

// status returns the name of an error code. It stops the command at an error that says nothing about the request.
func status(code int16) string {
	err := kerr.ErrorForCode(code)
	if err == nil {
		return success
	} else if IsTransient(err) || err == kerr.TopicAuthorizationFailed {
		stop(err)
	}
	return kerr.TypedErrorForCode(code).Message
}

// must ends the case unless a request that prepares a command has succeeded.
func must(key kmsg.Key, code int16) {
	if code != 0 {
		stop(lastAnswer(key.Name() + ": " + status(code)))
	}
}
