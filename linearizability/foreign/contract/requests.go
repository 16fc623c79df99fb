package contract

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"purgelab/linearizability/foreign"
	"purgelab/model/broker"
	"purgelab/model/broker/problem"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Defines reports whether the contract defines every request that needs the given feature.
func (c *Contract) Defines(f operation.Feature) bool {
	for i := range operation.Kinds {
		k := &operation.Kinds[i]
		if k.Feature == f && !c.definesKind(k) {
			return false
		}
		for _, o := range k.Options {
			if o.Feature == f && !(c.definesKind(k) && c.definesOption(o)) {
				return false
			}
		}
	}
	return true
}

func (c *Contract) definesKind(k *operation.Kind) bool { return k.Contracts&c.id != 0 }

func (c *Contract) definesOption(o operation.Option) bool {
	return o.Contracts == 0 || o.Contracts&c.id != 0
}

// undefinedArguments returns the arguments that a request of kind k must not have under the contract.
func (c *Contract) undefinedArguments(k *operation.Kind) (fields operation.Fields) {
	for _, o := range k.Options {
		if !c.definesOption(o) && !o.Ignorable {
			fields |= o.Field
		}
	}
	return fields
}

// Accepts returns an error if the contract does not define the operation.
func (c *Contract) Accepts(o *operation.Op) error {
	a, k := &o.Ask, o.Kind()
	switch undefined := c.undefinedArguments(k); {
	case !c.definesKind(k) && k.ReplicaOnly:
		return fmt.Errorf("f: %s can only be checked under the %s contract", o.F, strings.Join(k.Contracts.Names(), " or "))
	case !c.definesKind(k):
		defined := operation.Functions(func(k *operation.Kind) bool { return c.definesKind(k) && !k.ReplicaOnly })
		return fmt.Errorf("f: expected one of %v under %s, got %s", defined, c.Name, o.F)
	case a.NextOffset && c.base.Kind != broker.Log:
		return fmt.Errorf("f: %s has no committed offsets, and so no %s", c.Name, o.Name())
	case undefined != 0 && a.Arguments().Has(undefined):
		return fmt.Errorf("%s: a %s under %s supports none of these fields", undefined, o.F, c.Name)
	case o.F == operation.Purge && a.Keep != nil && *a.Keep > 0 && a.At != nil && (a.At.Offset > 0 || c.base.Opaque):
		return errors.New("keep, at: a purge can have only one of these fields")
	case o.F == operation.Purge && a.Gradual && (c.id != operation.NATS || a.Keep == nil || *a.Keep == 0 || a.Subject != "" || o.Answer.Count != nil):
		return errors.New("gradual: allowed only under nats, on a purge that has keep, and neither a subject nor a count")
	case o.F == operation.CreateConsumer && (a.Which == op.OffsetForTimestamp || a.Which == op.LatestOffset && a.At != nil):
		return errors.New("which, at: a consumer begins at a position, or else at earliest or latest")
	case o.F == operation.ListOffsets && c.id == operation.Kafka && a.Which == op.OffsetForTimestamp && a.Timestamp != nil && *a.Timestamp < 0:
		return fmt.Errorf("timestamp: %d is no time to Kafka; ask for the start or the end with the field which", *a.Timestamp)
	case o.F == operation.Append && c.id == operation.Kafka && c.Limits.PerSubject > 0 && a.Key != "" && a.Subject == "":
		return errors.New("key: names a consumer; give the record's key as subject, or call the request Produce")
	case o.F == operation.Poll && a.AutoCommit && a.Key == "":
		return errors.New("key: a poll with auto_commit needs the consumer")
	}
	err := cmp.Or(c.acceptsPosition(a.At), c.acceptsPosition(a.Expected), c.acceptsPosition(o.Answer.Position), c.acceptsPosition(o.Answer.Agreed))
	for i := range o.Answer.Records {
		err = cmp.Or(err, c.acceptsPosition(o.Answer.Records[i].At))
	}
	return err
}

func (c *Contract) acceptsPosition(at *operation.Position) error {
	switch {
	case at != nil && c.base.Opaque && at.Offset < 0:
		return fmt.Errorf("position %s: %s has no negative positions", at, c.Name)
	case c.base.Opaque:
	case at != nil && at.Opaque():
		return fmt.Errorf("position %q: expected a number under %s; only the contract %s has opaque positions", operation.Printable(at.String()), c.Name, foreign.OpaqueContract)
	case at != nil && at.Entry() && c.base.Kind == broker.Log:
		return fmt.Errorf("position: expected a number or i<incarnation>:g<generation>:<offset>, got the entry %s of a ledger", at)
	case !problem.InRange(at):
		return fmt.Errorf("position %s is out of range: offsets must be below 2^62, ledgers below 2^36 and entries below 2^26", at)
	}
	return nil
}
