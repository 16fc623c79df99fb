package model

import (
	"fmt"
	"slices"

	"purgelab/model/op"
)

// ChoiceOf extracts from a recorded reply the values that the model cannot predict, such as the
// timestamp of an append or the ID of a new session. The model needs them to reproduce the reply.
func ChoiceOf(r *op.Request, got *op.Reply) Choice {
	c := Choice{Timestamp: got.Timestamp, Session: got.Session, Gone: got.Code == op.Gone, Refused: got.Code == op.StaleIncarnation}
	if r.Kind == op.NewIncarnation {
		c.Incarnation, c.Agreed = got.Position.Incarnation, got.Agreed
	}
	if r.Kind == op.Purge && got.Code == op.OK {
		c.Generation = got.Position.Generation
	}
	return c
}

// replyField names a part of a reply.
type replyField uint8

const (
	noField replyField = iota
	codeField
	agreedField
	startField
	endField
	foundField
	sessionField
	watermarkField
	positionField
	timestampField
	countField
	recordsField
)

// firstDifference returns the first field in which got differs from the model's reply want. It ignores
// fields that do not apply to the operation and the reply code.
func firstDifference(r *op.Request, want, got *op.Reply) replyField {
	if want.Code != got.Code {
		return codeField
	}
	position := false
	switch {
	case want.Code == op.Mismatch && r.Kind == op.Purge:
		// The mismatch is decided when the intent is settled, but the bounds are those at
		// the time of the reply. A history does not record both instants, so the bounds are
		// not checked.
	case r.Kind == op.NewIncarnation && want.Agreed != got.Agreed:
		return agreedField
	case want.Code.HasBounds() || r.Kind == op.NewIncarnation:
		position = true
		if want.Start != got.Start {
			return startField
		}
		if want.End != got.End {
			return endField
		}
	case want.Code == op.OK || want.Code == op.Gone:
		switch r.Kind {
		case op.Append, op.Poll, op.DeleteRecords, op.Purge:
			position = true
		case op.GetBookmark, op.ListOffsets:
			if want.Found != got.Found {
				return foundField
			}
			position = want.Found
		case op.Register:
			if want.Session != got.Session {
				return sessionField
			}
		}
	case r.Kind == op.DeleteRecords && want.Position.Offset != got.Position.Offset:
		return watermarkField
	}
	switch {
	case position && want.Position != got.Position:
		return positionField
	case want.Timestamp != got.Timestamp && want.Code == op.OK && (r.Kind == op.Append || r.Kind == op.ListOffsets && want.Found):
		return timestampField
	case r.Kind != op.Poll || want.Code != op.OK && want.Code != op.Gone:
	case want.Count != got.Count:
		return countField
	case !slices.Equal(want.Records, got.Records):
		return recordsField
	}
	return noField
}

// Differs describes the first field in which got differs from the model's reply want, or
// returns "" if they match. It ignores fields that do not apply to the operation and the
// reply code.
func Differs(r *op.Request, want, got *op.Reply) string {
	switch firstDifference(r, want, got) {
	case codeField:
		return fmt.Sprintf("the reply is %[2]s, but the contract gives %[1]s", want.Code, got.Code)
	case agreedField:
		return fmt.Sprintf("the agreed position is %[2]s, but can be at most %[1]s", want.Agreed, got.Agreed)
	case startField:
		return fmt.Sprintf("the reply shows start offset %[2]d, but the log starts at %[1]d", want.Start, got.Start)
	case endField:
		return fmt.Sprintf("the reply shows end offset %[2]d, but the log ends at %[1]d", want.End, got.End)
	case foundField:
		return fmt.Sprintf("the reply is %[2]s, but the contract gives %[1]s", DescribeReply(r, want), DescribeReply(r, got))
	case sessionField:
		return fmt.Sprintf("the reply has session %[2]d, but the contract gives %[1]d", want.Session, got.Session)
	case watermarkField:
		return fmt.Sprintf("the reply has low watermark %[2]d, but the contract gives %[1]d", want.Position.Offset, got.Position.Offset)
	case positionField:
		return fmt.Sprintf("the reply has position %[2]s, but the contract gives %[1]s", want.Position, got.Position)
	case timestampField:
		return fmt.Sprintf("the reply has timestamp %[2]d, but the contract gives %[1]d", want.Timestamp, got.Timestamp)
	case countField:
		return fmt.Sprintf("the poll's record count is %[2]d, but the contract gives %[1]d", want.Count, got.Count)
	case recordsField:
		return compareRecords(want, got)
	}
	return ""
}

func compareRecords(want, got *op.Reply) string {
	if len(want.Records) != len(got.Records) {
		return fmt.Sprintf("the poll lists %[2]d records, but the contract gives %[1]d", len(want.Records), len(got.Records))
	}
	for i := range want.Records {
		if want.Records[i] != got.Records[i] {
			p := want.Position
			p.Offset += op.Offset(i)
			return fmt.Sprintf("the poll returned %s (timestamp %d) at %s, but the log holds %s (timestamp %d) there",
				got.Records[i].Payload, got.Records[i].Timestamp, p, want.Records[i].Payload, want.Records[i].Timestamp)
		}
	}
	return ""
}

// sameReply compares two replies that hold no records.
func sameReply(a, b *op.Reply) bool {
	return a.Code == b.Code && a.Position == b.Position && a.Found == b.Found && a.Timestamp == b.Timestamp &&
		a.Count == b.Count && a.Start == b.Start && a.End == b.End && a.Session == b.Session
}
