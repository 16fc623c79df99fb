package foreign

import "purgelab/model/operation"

// Deprecated: Use the types of package operation.
type (
	Op         = operation.Op
	Ask        = operation.Ask
	Answer     = operation.Answer
	Record     = operation.Record
	Position   = operation.Position
	Conditions = operation.Conditions
)

// Deprecated: Use the constants of package operation.
const (
	Append         = operation.Append
	Poll           = operation.Poll
	StoreBookmark  = operation.StoreBookmark
	DeleteBookmark = operation.DeleteBookmark
	GetBookmark    = operation.GetBookmark
	ListOffsets    = operation.ListOffsets
	DeleteRecords  = operation.DeleteRecords
	Purge          = operation.Purge
	Settle         = operation.Settle
	Return         = operation.Return
	CreateConsumer = operation.CreateConsumer
	DeleteConsumer = operation.DeleteConsumer
	SeekConsumer   = operation.SeekConsumer
	RecreateTopic  = operation.RecreateTopic
	Register       = operation.Register
	NewIncarnation = operation.NewIncarnation
)

// Functions lists the names of all operations.
//
// Deprecated: Use operation.BrokerFunctions.
var Functions = operation.BrokerFunctions()

// At returns a position that is only an offset.
//
// Deprecated: Use operation.At.
func At(offset int64) *Position { return operation.At(offset) }

// OpaqueAt returns a position that only its text identifies.
//
// Deprecated: Use operation.OpaqueAt.
func OpaqueAt(text string) *Position { return operation.OpaqueAt(text) }

// ParsePosition parses a numeric position.
//
// Deprecated: Use operation.ParsePosition.
func ParsePosition(s string) (Position, error) { return operation.ParsePosition(s) }

// Printable shortens and escapes a name or a payload for use in a message.
//
// Deprecated: Use operation.Printable.
func Printable[T ~string](name T) string { return operation.Printable(name) }

// DescribeList prints the first few of n elements.
//
// Deprecated: Use operation.DescribeList.
func DescribeList(n int, element func(k int) string) string {
	return operation.DescribeList(n, element)
}
