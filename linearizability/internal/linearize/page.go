package linearize

import (
	"cmp"
	"errors"
	"fmt"
	"html"
	"io"

	"github.com/anishathalye/porcupine"

	"purgelab/linearizability/verdict"
	"purgelab/model/op"
)

// WritePage draws the operations of a violation on porcupine's HTML timeline. The page shows the
// last of them as the operation that cannot be linearized.
func WritePage(open func(op.Partition) (io.WriteCloser, error), partition op.Partition, r *verdict.Result) error {
	if open == nil || len(r.Shown) == 0 {
		return nil
	}
	var end int64
	for _, s := range r.Shown {
		end = max(end, s.Call, s.Return)
	}
	var operations []porcupine.Operation
	for i, s := range r.Shown {
		operations = append(operations, porcupine.Operation{ClientId: i, Input: i, Call: s.Call, Return: cmp.Or(s.Return, end+1), Metadata: s.Line})
	}
	m := porcupine.Model{
		Init: func() any { return nil },
		Step: func(state, input, _ any) (bool, any) { return input.(int) < len(r.Shown)-1, state },
		DescribeOperation: func(input, _ any) string {
			s := r.Shown[input.(int)]
			return s.Request + " → " + s.Answer
		},
		// The page renders states as HTML.
		DescribeState:             func(any) string { return html.EscapeString(r.Reason) },
		DescribeOperationMetadata: func(line any) string { return fmt.Sprintf("line %d", line) },
	}
	_, info := porcupine.CheckOperationsVerbose(m, operations, 0)
	w, err := open(partition)
	if err == nil {
		err = errors.Join(porcupine.Visualize(m, info, w), w.Close())
	}
	if err != nil {
		return fmt.Errorf("check: page of partition %d: %w", partition, err)
	}
	return nil
}
