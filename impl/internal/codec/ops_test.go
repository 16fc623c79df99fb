package codec

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/op"
)

// fill gives the fields of v random values by reflection, so that the tests also cover any field
// that is later added to op.Request.
func fill(r *rand.Rand, v reflect.Value) {
	if v.Kind() != reflect.Struct && r.IntN(3) == 0 {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			fill(r, v.Field(i))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(r, v.Elem())
	case reflect.Slice:
		n := 1 + r.IntN(30)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(r, v.Index(i))
		}
	case reflect.String:
		v.SetString(strings.Repeat("\xff", r.IntN(300)>>r.IntN(8)))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(int64(r.Uint64()) >> r.IntN(64))
	default:
		v.SetUint(r.Uint64() >> r.IntN(64))
	}
}

func readRequest(b []byte) (req op.Request, ok bool) {
	d := NewReader(b)
	d.Request(&req)
	return req, d.Done()
}

func TestRequestAgreesWithLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	accepted := 0
	for range 2000 {
		var want op.Request
		fill(r, reflect.ValueOf(&want).Elem())
		b := AppendRequest(nil, &want)
		require.Equal(t, Encode(&want), b)
		got, ok := readRequest(b)
		require.True(t, ok)
		require.Equal(t, want, got)

		_, ok = readRequest(b[:r.IntN(len(b))])
		require.False(t, ok, "truncated")
		for range 10 {
			changed := slices.Clone(b)
			changed[r.IntN(len(b))] = byte(r.Uint32())
			if got, ok := readRequest(changed); ok {
				var slow op.Request
				require.NoError(t, Decode(changed, &slow))
				require.Equal(t, slow, got)
				accepted++
			}
		}
	}
	require.Positive(t, accepted)
}

func TestReplyAgreesWithLibrary(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		var reply op.Reply
		fill(r, reflect.ValueOf(&reply).Elem())
		require.Equal(t, Encode(&reply), AppendReply(nil, &reply))
	}
}

// BenchmarkRequestRoundTrip shows what the encoding in ops.go gains over the library's.
func BenchmarkRequestRoundTrip(b *testing.B) {
	request := op.Request{Kind: op.KindNamed("append"), Partition: 1, Payloads: []op.Payload{"m1", "m2", "m3"}}
	b.Run("direct", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, ok := readRequest(AppendRequest(nil, &request)); !ok {
				b.Fatal("the request is not read back")
			}
		}
	})
	b.Run("library", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if err := Decode(Encode(&request), new(op.Request)); err != nil {
				b.Fatal(err)
			}
		}
	})
}
