package foreign

import "encoding/json"

// EncodeAsk encodes the arguments of an operation's request as JSON, for the "value" field of its
// invoke event in a history file.
func EncodeAsk(o *Op) ([]byte, error) { return json.Marshal(o.value()) }

// EncodeAnswer encodes a reply as JSON, for the "value" field of an ok event in a history file.
func EncodeAnswer(a *Answer) ([]byte, error) { return json.Marshal(a.value()) }
