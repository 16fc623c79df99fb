package fields

import (
	"cmp"
	"slices"

	"purgelab/linearizability/internal/form"
	"purgelab/model/operation"
)

var wireFields = [...]string{
	"connection", "unreplicated", "held", "acknowledged", "bytes", "age_ms", "keys", "tombstones", "replica", "stable", "fences", "unmarked",
	"undated", "renewed", "producers", "read_keys", "outside", "invented", "unread_outside",
}

// wire decodes the field on_wire. It refuses unknown members, because ignoring one could change the verdict.
func (d *Decoder) wire(v *form.Value, w *operation.Wire) error {
	if v.Kind != form.Map {
		return v.Errorf("expected an object, got %s", v.Kind)
	}
	for i := 0; i < len(v.Items); i += 2 {
		key, x := &v.Items[i], &v.Items[i+1]
		var err error
		switch name := key.Text; {
		case x.Kind == form.Nil:
		case name == "connection":
			err = Unsigned(x, &w.Connection)
		case name == "unreplicated":
			err = Truth(x, &w.Unreplicated)
		case name == "stable":
			err = Truth(x, &w.Stable)
		case name == "fences":
			err = Truth(x, &w.Fences)
		case name == "unmarked":
			err = Truth(x, &w.Unmarked)
		case name == "undated":
			err = Truth(x, &w.Undated)
		case name == "renewed":
			err = Truth(x, &w.Renewed)
		case name == "producers":
			err = List(x, &w.Producers, producerRun)
		case name == "outside":
			err = List(x, &w.Outside, Signed)
			slices.Sort(w.Outside)
		case name == "invented":
			err = List(x, &w.Invented, Signed)
			slices.Sort(w.Invented)
		case name == "unread_outside":
			err = Truth(x, &w.UnreadOutside)
		case name == "held":
			err = NotNegative(x, &w.Held)
		case name == "acknowledged":
			err = NotNegative(x, &w.Acknowledged)
		case name == "replica":
			err = Unsigned(x, &w.Replica)
		case name == "keys":
			err = List(x, &w.Keys, func(key *form.Value, to *string) error { return shared(d, key, to) })
		case name == "read_keys":
			err = List(x, &w.ReadKeys, func(key *form.Value, to *string) error { return shared(d, key, to) })
		case name == "tombstones":
			err = List(x, &w.Tombstones, Unsigned)
			slices.Sort(w.Tombstones)
		case name == "bytes":
			var size uint32
			err = Unsigned(x, &size)
			w.Bytes = int64(size)
		case name == "age_ms" && x.Kind == form.Seq:
			err = List(x, &w.AgesMillis, Signed)
		case name == "age_ms":
			w.AgesMillis = d.offsets.Take(1)
			err = Signed(x, &w.AgesMillis[0])
		default:
			return key.Errorf("unknown field %q: expected one of %v", name, wireFields)
		}
		if err != nil {
			return About(key.Text, err)
		}
	}
	return nil
}

func producerRun(v *form.Value, to *operation.ProducerRun) error {
	if v.Kind != form.Seq || len(v.Items) != 2 {
		return v.Errorf("expected a list of an offset and a session, got %s", v)
	}
	return cmp.Or(Signed(&v.Items[0], &to.From), Signed(&v.Items[1], &to.Session))
}

// NotNegative reads a whole number of 0 or more.
func NotNegative(v *form.Value, to *int64) error {
	if err := Signed(v, to); err != nil || *to >= 0 {
		return err
	}
	return v.Errorf("expected a whole number of 0 or more, got %s", v)
}
