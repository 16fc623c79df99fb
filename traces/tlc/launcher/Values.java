package purgelab;

import tlc2.value.impl.BoolValue;
import tlc2.value.impl.Enumerable;
import tlc2.value.impl.FcnLambdaValue;
import tlc2.value.impl.FcnRcdValue;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.IntervalValue;
import tlc2.value.impl.ModelValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.SetEnumValue;
import tlc2.value.impl.StringValue;
import tlc2.value.impl.TupleValue;
import tlc2.value.impl.Value;

/** Gives TLC's many representations of sets and functions one form. */
final class Values {
    /**
     * Evaluates what is lazy in a value, and normalizes it. A lazy value would keep all earlier states alive. TLC does
     * this as it takes a fingerprint, which reads the whole state. This skips the parts that the value shares with old, a
     * result of an earlier call or null.
     */
    static Value settle(Value value, Value old) {
        if (value == old || isAtom(value) || value instanceof IntervalValue) {
            return value;
        } else if (value instanceof FcnLambdaValue lazy) {
            return settle(lazy.toFcnRcd(), old);
        } else if (value instanceof FcnRcdValue f && f.domain != null) {
            settleEach(f.domain, old instanceof FcnRcdValue before ? before.domain : null);
        } else if (value instanceof Enumerable) {
            return settleSet(value);
        }
        Value[] components = componentsOf(value);
        if (components != null) {
            if (!(value instanceof TupleValue)) {
                value.normalize();
            }
            settleEach(componentsOf(value), componentsOf(old));
        }
        return value;
    }

    private static Value settleSet(Value set) {
        Value[] elements = ((SetEnumValue) set.toSetEnum()).elems.toArray();
        settleEach(elements, null);
        return new SetEnumValue(elements, set instanceof SetEnumValue && set.isNormalized()).normalize();
    }

    private static void settleEach(Value[] values, Value[] old) {
        for (int i = 0; i < values.length; i++) {
            Value before = old != null && i < old.length ? old[i] : null;
            if (values[i] != before) {
                values[i] = settle(values[i], before);
            }
        }
    }

    static boolean isAtom(Value value) {
        return value instanceof IntValue || value instanceof StringValue || value instanceof BoolValue || value instanceof ModelValue;
    }

    /** Returns the values of a settled sequence, record or function, and otherwise null. */
    static Value[] componentsOf(Value value) {
        if (value instanceof RecordValue r) {
            return r.values;
        } else if (value instanceof FcnRcdValue f) {
            return f.values;
        }
        return value instanceof TupleValue t ? t.elems : null;
    }

    /** Returns the key of one of the components. */
    static Value keyOf(Value function, int i) {
        if (function instanceof RecordValue r) {
            return new StringValue(r.names[i]);
        } else if (function instanceof FcnRcdValue f) {
            return f.intv == null ? f.domain[i] : IntValue.gen(f.intv.low + i);
        }
        return IntValue.gen(i + 1);
    }

    /** Reports whether the keys of a settled function are consecutive integers, as those of a sequence are. */
    static boolean isIndexed(Value function) {
        if (!(function instanceof FcnRcdValue f) || f.intv != null || f.domain.length == 0) {
            return !(function instanceof RecordValue r) || r.names.length == 0;
        }
        for (int i = 0; i < f.domain.length; i++) {
            if (!(f.domain[i] instanceof IntValue key) || key.val != ((IntValue) f.domain[0]).val + i) {
                return false;
            }
        }
        return true;
    }

    /** Returns the elements of a settled set, and otherwise null. */
    static Value[] elementsOf(Value value) {
        return value instanceof Enumerable ? ((SetEnumValue) value.toSetEnum()).elems.toArray() : null;
    }
}
