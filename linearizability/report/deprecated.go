package report

import (
	"iter"

	"purgelab/linearizability/history"
)

// ReadOperations returns an iterator over the client operations in a simulated run's history.
//
// Deprecated: Use StreamOperations.
func ReadOperations(in *history.Reader) iter.Seq2[Operation, error] {
	return paired(func() (clientEvent, error) {
		e, err := in.Next()
		if err != nil {
			return clientEvent{}, err
		}
		o := e.Operation()
		o.Line = e.Line
		return clientEvent{o, e.Type, e.Time, e.Reply != nil, e.Note}, nil
	})
}
