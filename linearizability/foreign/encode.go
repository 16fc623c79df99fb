package foreign

import "encoding/json"

// EncodeAsk returns the JSON value of the operation's invoke event.
func EncodeAsk(o *Op) ([]byte, error) { return json.Marshal(o.value()) }

// EncodeAnswer returns the JSON value of an ok event.
func EncodeAnswer(a *Answer) ([]byte, error) { return json.Marshal(a.value()) }
