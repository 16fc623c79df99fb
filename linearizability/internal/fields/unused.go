package fields

import (
	"purgelab/model/op"
	"purgelab/model/operation"
)

const (
	// arguments are the fields that a request uses only if its row of operation.Kinds lists them.
	arguments = operation.FieldPayloads | operation.FieldKey | operation.FieldAt | operation.FieldAtTime | operation.FieldStrategy |
		operation.FieldReset | operation.FieldMax | operation.FieldAutoCommit | operation.FieldWhich | operation.FieldSubject |
		operation.FieldKeep | operation.FieldRollup | operation.FieldDedupID | ofSomeRequests&^operation.FieldResumeAt
	// results are the fields that a successful reply uses only if resultsOf lists them.
	results = operation.FieldPosition | operation.FieldRecords | operation.FieldCount | operation.FieldFound | operation.FieldTimestamp | bounds |
		operation.FieldResumeAt
	bounds = operation.FieldStart | operation.FieldEnd
	// ofSomeRequests are not even decoded for a request that has no use for them. A column such as committed may mean
	// something else there.
	ofSomeRequests = operation.FieldTombstone | operation.FieldTransaction | operation.FieldCommitted | operation.FieldIsolation |
		operation.FieldResumeAt
)

var resultsOf = map[string]operation.Fields{
	operation.Append:         operation.FieldPosition | operation.FieldTimestamp,
	operation.Poll:           operation.FieldPosition | operation.FieldRecords | operation.FieldCount | bounds | operation.FieldResumeAt,
	operation.GetBookmark:    operation.FieldPosition | operation.FieldFound,
	operation.ListOffsets:    operation.FieldPosition | operation.FieldFound | operation.FieldTimestamp,
	operation.DeleteRecords:  operation.FieldPosition,
	operation.Purge:          operation.FieldPosition | operation.FieldCount,
	operation.Count:          operation.FieldPosition | operation.FieldCount,
	operation.NewIncarnation: results,
}

func usedBy(o *operation.Op) operation.Fields { return o.Kind().Arguments() | resultsOf[o.F] }

// ReportUnused gives d.Unused each field of v that no check of its operation reads. The caller must have called Finish.
func (d *Decoder) ReportUnused(v *Values) {
	o, unused := &v.Op, v.Written&(arguments|results)
	if unused == 0 || d.Unused == nil {
		return
	}
	unused &^= resultsOf[o.F]
	if o.Answer.Code != op.OK {
		unused &^= operation.FieldPosition | bounds
	}
	if o.F == operation.Poll {
		unused &^= operation.FieldReset | operation.FieldAutoCommit
	}
	if unused.Has(arguments) {
		unused &^= o.Kind().Arguments()
	}
	if v.RecordKey {
		unused &^= operation.FieldKey
	}
	if v.dropsKey {
		unused |= operation.FieldKey
	}
	if o.F == operation.ListOffsets && o.Ask.Timestamp == nil { // its timestamp may have asked for the start or the end
		unused &^= operation.FieldAtTime
	}
	for field := range unused.All() {
		d.Unused(field.String(), o.F)
	}
}
