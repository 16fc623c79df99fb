package strictjson

import (
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

type inner struct {
	At   int64   `json:"at"`
	Kind string  `json:"kind"`
	Who  []int   `json:"who"`
	Loss float64 `json:"loss"`
	Call uint8   `json:"call"`
	On   *bool   `json:"on"`
}

type outer struct {
	List []inner `json:"list"`
	One  inner   `json:"one"`
}

func TestDecode(t *testing.T) {
	for _, x := range []struct{ text, want string }{
		{`{"list": [{"at": 1}, {"at": 2}], "one": {"at": 3}}`, ""},
		{`{"one": {"kind": "a \" b { , \"at\": 1"}}` + "\n\n", ""},
		{"{\n \"one\": {\"at\": 1,\n  \"at\": 2}}", `line 3: field "at" is given twice`},
		{"{\n \"one\": {\"at\": 1,\n  \"At\": 2}}", `line 3: field "At" is given twice`},
		{"{\n \"one\": {\"at\": 1,\n  \"\\u0061t\": 2}}", `line 3: field "at" is given twice`},
		{"{\"list\": [],\n\"one\": {},\n\"list\": []}", `line 3: field "list" is given twice`},
		{"{\"list\": [{\"at\": 1,\n\"for\": 2},\n{}]}", `line 2: unknown field "for"`},
		{"{\"list\": [\n{\"at\": 1.5}\n]}", "line 2: list.at: expected a whole number, got number 1.5"},
		{"{\"list\": [\n{\"call\": -1}\n]}", "line 2: list.call: expected a whole number from 0 to 255, got number -1"},
		{`{"one": {"kind": 3}}`, "line 1: one.kind: expected a string, got number"},
		{`{"one": {"who": 3}}`, "line 1: one.who: expected an array, got number"},
		{`{"one": {"loss": "x"}}`, "line 1: one.loss: expected a number, got string"},
		{`{"one": {"on": 1}}`, "line 1: one.on: expected true or false, got number"},
		{`{"one": []}`, "line 1: one: expected an object, got array"},
		{`[]`, "line 1: value: expected an object, got array"},
		{"{}\n{}", "line 2: unexpected text after the JSON value: {}"},
		{"{\n\"one\": {,}}", "line 2: invalid character ',' at start of value"},
		{"{\n\"one\": {", "line 2: the JSON value is cut off"},
		{"", "line 1: the JSON value is cut off"},
	} {
		var v outer
		err := Decode([]byte(x.text), &v)
		if x.want == "" {
			require.NoError(t, err, x.text)
			continue
		}
		require.EqualError(t, err, x.want, x.text)
	}
}

func TestDecodeOwn(t *testing.T) {
	var v outer
	require.NoError(t, DecodeOwn([]byte(`{"one": {"at": 4, "new": [1]}}`), &v))
	require.EqualValues(t, 4, v.One.At)
	require.EqualError(t, DecodeOwn([]byte("{\"one\":\n{\"at\": \"x\"}}"), &v), "line 2: one.at: expected a whole number, got string")
	require.EqualError(t, DecodeOwn([]byte("{\"one\":\n{\"at\": 1"), &v), "line 2: the JSON value is cut off")
}

// Decode accepts whatever encoding/json writes.
func TestWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		in := outer{One: inner{Kind: rapid.String().Draw(t, "kind"), At: rapid.Int64().Draw(t, "at")}}
		for range rapid.IntRange(0, 3).Draw(t, "n") {
			in.List = append(in.List, inner{Kind: rapid.String().Draw(t, "kind"), Call: rapid.Uint8().Draw(t, "call")})
		}
		text, err := json.Marshal(in)
		require.NoError(t, err)
		var out outer
		require.NoError(t, Decode(text, &out))
		require.Equal(t, in, out)
	})
}

func TestZeroFractions(t *testing.T) {
	const text = `{"one": {"at": 9007199254740993.0, "who": [120.0,-2.00], "kind": "\" 1.0", "loss": 0.01}, "list": [{"loss": 1.0e-2}, {"loss": 1.0}]}`
	var v outer
	input := []byte(text)
	require.NoError(t, Decode(input, &v))
	require.Equal(t, outer{
		One:  inner{At: 9007199254740993, Who: []int{120, -2}, Kind: `" 1.0`, Loss: 0.01},
		List: []inner{{Loss: 0.01}, {Loss: 1}},
	}, v)
	require.Equal(t, text, string(input), "Decode changed its input")
	require.EqualError(t, Decode([]byte("{\"one\": {\"call\": 1.0,\n\"at\": 120.05}}"), &v), "line 2: one.at: expected a whole number, got number 120.05")
}

func TestEach(t *testing.T) {
	var seen []int64
	var v struct{ List Each[inner] }
	v.List = func(x inner) error {
		seen = append(seen, x.At)
		if x.At < 0 {
			return io.ErrClosedPipe
		}
		return nil
	}
	require.ErrorIs(t, Decode([]byte(`{"list": [{"at": 1.0}, {"at": -1}, {"at": 3}]}`), &v), io.ErrClosedPipe)
	require.Equal(t, []int64{1, -1}, seen)
	require.NoError(t, Decode([]byte(`{"list": null}`), &v))
	require.EqualError(t, Decode([]byte(`{"list": 1}`), &v), "line 1: list: expected an array, got number")
	require.EqualError(t, Decode([]byte("{\"list\": [{},\n{\"x\": 1}]}"), &v), `line 2: unknown field "x"`)
	require.EqualError(t, Decode([]byte("{\"list\": [{},\n"), &v), "line 2: the JSON value is cut off")
}

func TestLongArrayIsRefused(t *testing.T) {
	text := []byte(`{"who": [` + strings.Repeat("1,", maxElements) + `1]}`)
	require.EqualError(t, Decode(text, new(inner)), "line 1: who: the array exceeds the limit of 1000000 elements")
	require.NoError(t, DecodeOwn(text, new(inner)))
}
