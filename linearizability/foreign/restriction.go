package foreign

import (
	"slices"

	"purgelab/model/operation"
)

// Restriction says that the reader has understood a field in a way that is right only under one contract.
type Restriction struct {
	Contract operation.Contracts
	// Err is the error of the history under any other contract.
	Err error
}

// restrict records the first restriction to a contract.
func (r *Reader) restrict(contract operation.Contracts, line, column int, format string, args ...any) {
	if !slices.ContainsFunc(r.restrictions, func(x Restriction) bool { return x.Contract == contract }) {
		r.restrictions = append(r.restrictions, Restriction{contract, r.errorAt(line, column, format, args...)})
	}
}
