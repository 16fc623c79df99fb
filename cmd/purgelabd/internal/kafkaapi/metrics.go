package kafkaapi

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// count records the result of a request in the metrics.
func (r *request) count(resp kmsg.Response, err error) {
	code := "ok"
	if err != nil {
		code = "closed"
	} else if first := firstErrorOf(resp); first != 0 {
		code = kerr.TypedErrorForCode(first).Message
	}
	r.metrics.Request("kafka", r.key.Name(), code, r.began)
}

// firstErrorOf is firstError with a fast path that avoids reflection for the most frequent
// response.
func firstErrorOf(resp kmsg.Response) int16 {
	produced, ok := resp.(*kmsg.ProduceResponse)
	if !ok {
		return firstError(reflect.ValueOf(resp))
	}
	for _, t := range produced.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return p.ErrorCode
			}
		}
	}
	return 0
}

// firstError returns the first ErrorCode of a response that is not 0. Each API has them in
// other places: at the top, in topics, partitions, groups or members.
func firstError(v reflect.Value) int16 {
	switch v.Kind() {
	case reflect.Pointer:
		return firstError(v.Elem())
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			if code := firstError(v.Index(i)); code != 0 {
				return code
			}
		}
	case reflect.Struct:
		if code := v.FieldByName("ErrorCode"); code.IsValid() && code.Int() != 0 {
			return int16(code.Int())
		}
		for i := range v.NumField() {
			if field := v.Field(i); field.Kind() == reflect.Slice {
				if code := firstError(field); code != 0 {
					return code
				}
			}
		}
	}
	return 0
}
