package adapter

import (
	"errors"
	"fmt"
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Supports returns an error unless the broker supports request o with all its fields. The generated
// workload has only supported requests, but a script may contain any.
func (p *Profile) Supports(o *operation.Op) error {
	if p.Has(MessageKeys) && o.F == operation.Append { // any message key is supported
		unkeyed := *o
		unkeyed.Ask.Subject, o = "", &unkeyed
	}
	if p.Has(Recreate) && o.F == operation.RecreateTopic && o.Ask.Arguments() == 0 {
		return nil
	}
	ask, kind := &o.Ask, o.Kind()
	for _, f := range o.Needs() {
		if !p.Has(f) {
			return fmt.Errorf("the broker, or this probe of it, lacks %s", f)
		}
	}
	switch unused := ask.Arguments() &^ kind.Arguments(); {
	case unused != 0:
		return fmt.Errorf("this %s takes no %s", o.F, unused)
	case o.F == operation.Poll && ask.Strategy != op.Next && ask.Key != "":
		if ask.Key != operation.NewConsumer {
			return fmt.Errorf("the key of a poll that says where it begins must be %s, not %s", operation.NewConsumer, ask.Key)
		}
	case ask.Key != "" && !slices.Contains(Keys, ask.Key):
		return fmt.Errorf("the consumers are %v, not %s", Keys, ask.Key)
	case ask.Transaction != "" && ask.DedupID != "":
		return errors.New("an append takes transactional_id or dedup_id, not both")
	case ask.At != nil && ask.Keep != nil:
		return errors.New("a purge takes at or keep, not both")
	}
	return p.Subjects().check(o)
}
