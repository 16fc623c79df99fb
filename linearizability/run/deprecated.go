package run

// Red is the former name of Failure.
//
// Deprecated: use Failure.
type Red = Failure

// Red is the former name of FirstFailure.
//
// Deprecated: use FirstFailure.
func (r *Result) Red() (property, reason string) { return r.FirstFailure() }
