package adapter

import (
	"context"
	"errors"
	"slices"

	"purgelab/linearizability/check"
	"purgelab/model/broker"
)

// These are the classes of the violations that only an adapter can see.
const (
	// Difference is an answer that differs from that of the protocol's reference implementation, and
	// MinorDifference one on which no client acts.
	Difference      broker.Class = "protocol difference"
	MinorDifference broker.Class = broker.MinorDifference
	// MissingFeature is the result of a case that needs something which the server does not support.
	MissingFeature broker.Class = "missing feature"
	// WrongBounds is a log start or end that a reply reports in passing, and that the broker's own offsets contradict.
	WrongBounds broker.Class = "wrong log bounds"
	// LostTopic is a topic that has ceased to exist without a request to delete it.
	LostTopic broker.Class = "topic lost"
	// OtherPartition is a change of a partition that no request has named.
	OtherPartition broker.Class = "other partition changed"
	// ChangedRecord is a record whose key or headers differ from those that were appended.
	ChangedRecord broker.Class = "record changed"
	// Unparsable is a reply that breaks the protocol's encoding.
	Unparsable broker.Class = "unparsable reply"
	// PersistentError is a request of a case that keeps getting an error which should pass.
	PersistentError = broker.KeepsFailing
)

// The classes of the violations that the adapter of purgelabd finds in replies which the history lacks.
const (
	ImpossibleRefusal  broker.Class = "impossible refusal"
	TopicSurvives      broker.Class = "deleted topic survives"
	SessionReused      broker.Class = "session reused"
	RetryNotRecognized broker.Class = "retry not recognized"
	IncompletePurge    broker.Class = "incomplete purge"
)

// ProtocolCases names the survey and the cases of a Conforming broker.
const ProtocolCases = "protocol-cases"

// KeysAndHeaders names the check that a record keeps its key and headers.
const KeysAndHeaders = "keys-and-headers"

// OmittableChecks names the checks that a user can leave out, like the features of Omittable.
var OmittableChecks = []string{ProtocolCases, "reported-bounds", "produce-log-start", KeysAndHeaders, "creation-replies"}

// Waiver is an element of OmittableChecks, or an allowance.
type Waiver string

// IsAllowance reports whether w is a value of --allow, and not of --without.
func (w Waiver) IsAllowance() bool { return !slices.Contains(OmittableChecks, string(w)) }

// Flag returns w as a user gives it.
func (w Waiver) Flag() string {
	if w.IsAllowance() {
		return "--allow " + string(w)
	}
	return "--without " + string(w)
}

// ErrClosed is the error of a request at which the broker closed the connection. An adapter adds ErrReply if that repeats.
var ErrClosed = errors.New("the broker closed the connection")

// Unsupported marks an error of Create with ErrSetup and errors.ErrUnsupported: the server refuses the topic's
// settings. The error's text is unchanged.
func Unsupported(err error) error { return Setup(marked{err, errors.ErrUnsupported}) }

// Conforming is a Broker whose protocol has several implementations. It has protocol cases, which are fixed
// requests with the answers of the reference implementation.
type Conforming interface {
	Observing
	// Survey finds out what the server supports. It must follow Create. The features in lacking get no trial.
	Survey(ctx context.Context, lacking []string) (Survey, error)
	// RunCase runs a case on topics of its own, within time limits of its own. Observed then returns the differences.
	// An error means that the case is undecided. It matches ErrSetup if there is no such case.
	RunCase(ctx context.Context, name string) error
	// ExplainCase returns the requests of a case that has run, with the answers of both implementations.
	ExplainCase(name string) Transcript
}

// Transcript is a case that has run.
type Transcript struct {
	// Reference names the reference implementation, and Legend explains the notation.
	Reference, Legend string
	Exchanges         []Exchange
}

// Exchange is one request of a case.
type Exchange struct {
	Request, Comment, Reply string
	// Expected is the reference's reply if the server's differs. Minor is set if no client acts on the difference.
	Expected string
	Minor    bool
}

// Survey says what a server supports.
type Survey struct {
	// Cases names the protocol cases that the server can run.
	Cases []string
	// Lacks names the features that it does not support. For each, Demands has a case that fails without that feature.
	Lacks, Demands []string
	// Refuses reports whether a topic's settings need one of those features.
	Refuses func(Settings) bool
	// Deviations holds the violations of the trials. Cases lacks their cases.
	Deviations []Deviation
}

// TrialError ends a survey whose trials of some features got no answer. One of them may have made the node fail.
type TrialError struct {
	// Cases holds, for each of those features, the case that repeats its trial.
	Cases map[string]string
	// Alone is set if there is one, and no other request was in flight.
	Alone bool
	Err   error
}

func (e *TrialError) Error() string { return e.Err.Error() }
func (e *TrialError) Unwrap() error { return e.Err }

// Deviation is a violation that a survey has seen, with the case that tests for it. If it has a Waiver, nearly
// every script would show it too.
type Deviation struct {
	Violation
	Case string
}

// Observing is a Broker that checks what a history cannot express. Unlike an error of Client.Do, such a violation
// does not end the probe, so a known one hides no other.
type Observing interface {
	// Observed returns the violations since the previous call, one for each Promise.
	Observed() []Violation
}

// Observed returns the violations that b has seen since the previous call. b may be nil.
func Observed(b Broker) (violations []check.Violation) {
	if observing, ok := b.(Observing); ok {
		for _, v := range observing.Observed() {
			violations = append(violations, v.Checked())
		}
	}
	return violations
}
