package purgelab;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.Enumerable;
import tlc2.value.impl.FcnRcdValue;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.IntervalValue;
import tlc2.value.impl.ModelValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.SetCapValue;
import tlc2.value.impl.SetCupValue;
import tlc2.value.impl.SetDiffValue;
import tlc2.value.impl.SetEnumValue;
import tlc2.value.impl.SetOfFcnsValue;
import tlc2.value.impl.SetOfRcdsValue;
import tlc2.value.impl.SetOfTuplesValue;
import tlc2.value.impl.SetPredValue;
import tlc2.value.impl.StringValue;
import tlc2.value.impl.SubsetValue;
import tlc2.value.impl.TupleValue;
import tlc2.value.impl.Value;
import tlc2.value.impl.ValueEnumeration;
import util.UniqueString;

/** Finds the elements of a set that match a logged value. It follows the structure of the set, which may be huge or infinite. */
final class Selection {
    static final int SAMPLES = 16;

    /** The size up to which a set is scanned for an atom. */
    private static final int SMALL = 32;

    /** Passes on each matching element, or each element if logged is null. An element may come twice. */
    static void each(Value set, Json logged, Consumer<Value> use) {
        if (logged == null || set instanceof SetEnumValue small && small.elems.size() <= SMALL) {
            scan(set, logged, use);
        } else if (set instanceof SetCupValue union) {
            each(union.set1, logged, use);
            each(union.set2, logged, use);
        } else if (set instanceof SetDiffValue difference) {
            eachWithin(difference.set1, set, logged, use);
        } else if (set instanceof SetCapValue intersection) {
            eachWithin(intersection.set1, set, logged, use);
        } else if (set instanceof SetPredValue filtered) {
            eachWithin(filtered.inVal, set, logged, use);
        } else if (logged instanceof Json.Array || logged instanceof Json.Members) {
            eachCollection(set, logged, use);
        } else if (!(set instanceof SetOfRcdsValue || set instanceof SetOfTuplesValue || set instanceof SetOfFcnsValue || set instanceof SubsetValue)) {
            eachAtom(set, logged, use);
        }
    }

    private static void eachWithin(Value superset, Value set, Json logged, Consumer<Value> use) {
        each(superset, logged, element -> {
            if (set.member(element)) {
                use.accept(element);
            }
        });
    }

    private static void scan(Value set, Json logged, Consumer<Value> use) {
        if (!(set instanceof Enumerable finite)) {
            throw new IllegalArgumentException("the set " + set + " cannot be enumerated, so the trace must give the value");
        }
        ValueEnumeration elements = finite.elements();
        for (Value element = elements.nextElement(); element != null; element = elements.nextElement()) {
            if (logged == null || Matching.matches(logged, Values.settle(element, null))) {
                use.accept(element);
            }
        }
    }

    private static void eachAtom(Value set, Json logged, Consumer<Value> use) {
        Value atom = literal(logged);
        for (Value reading : atom instanceof ModelValue name ? List.of(atom, new StringValue(name.val)) : List.of(atom)) {
            boolean member;
            try {
                member = set.member(reading);
            } catch (RuntimeException otherType) { // TLC refuses to compare values of different types
                if (set instanceof Enumerable && !(set instanceof IntervalValue)) {
                    scan(set, logged, use);
                    return;
                }
                member = false;
            }
            if (member) {
                use.accept(reading);
            }
        }
    }

    private static void eachCollection(Value set, Json logged, Consumer<Value> use) {
        Consumer<Value> checked = element -> {
            if (Matching.matches(logged, Values.settle(element, null))) {
                use.accept(element);
            }
        };
        if (set instanceof SetOfRcdsValue records) {
            Value[] keys = Arrays.stream(records.names).map(StringValue::new).toArray(Value[]::new);
            product(records.values, partsOf(logged, keys), parts -> new RecordValue(records.names.clone(), parts, false), checked);
        } else if (set instanceof SetOfTuplesValue tuples) {
            Value[] keys = Values.elementsOf(new IntervalValue(1, tuples.sets.length));
            product(tuples.sets, partsOf(logged, keys), TupleValue::new, checked);
        } else if (set instanceof SetOfFcnsValue functions) {
            Value[] keys = Values.elementsOf(Values.settle(functions.domain, null));
            product(repeated(functions.range, keys.length), partsOf(logged, keys), parts -> new FcnRcdValue(keys, parts, true), checked);
        } else if (set instanceof SubsetValue subsets) {
            if (logged instanceof Json.Array array) {
                product(repeated(subsets.set, array.items().length), array.items(), parts -> new SetEnumValue(parts, false), checked);
            }
        } else if (!(set instanceof Enumerable) && isMember(set, literal(logged))) { // such as Seq(S)
            use.accept(literal(logged));
        } else if (set instanceof Enumerable ? !(set instanceof IntervalValue) : set.toString().startsWith("Seq") && !isFlat(logged)) {
            scan(set, logged, use);
        }
    }

    /** Reports whether a value is an array of atoms, which has no other reading as a sequence than that of literal. */
    private static boolean isFlat(Json logged) {
        return logged instanceof Json.Array a && Arrays.stream(a.items()).noneMatch(item -> item instanceof Json.Array || item instanceof Json.Members);
    }

    private static boolean isMember(Value set, Value value) {
        try {
            return set.member(value);
        } catch (RuntimeException otherType) {
            return false;
        }
    }

    /**
     * Returns what a logged function says about the value of each key, with null for a key that it leaves open. The whole is
     * null if no function with these keys can match.
     */
    private static Json[] partsOf(Json logged, Value[] keys) {
        Json[] parts = new Json[keys.length];
        if (logged instanceof Json.Members object) {
            for (int i = 0; i < object.keys().length; i++) {
                if (!setPart(parts, keys, object.keys()[i], object.values()[i])) {
                    return null;
                }
            }
            return parts;
        }
        Json[] items = ((Json.Array) logged).items();
        Value function = new FcnRcdValue(keys, keys, true);
        boolean pairs = !Matching.isSequence(function) && Arrays.stream(items).allMatch(Selection::isPair);
        if (items.length != keys.length || !pairs && !Values.isIndexed(function)) {
            return null;
        } else if (Values.isIndexed(function)) {
            return pairs ? parts : items; // pairs can be the values, or the keys with the values
        }
        for (Json item : items) {
            if (!setPart(parts, keys, ((Json.Array) item).items()[0], ((Json.Array) item).items()[1])) {
                return null;
            }
        }
        return parts;
    }

    private static boolean isPair(Json item) {
        return item instanceof Json.Array pair && pair.items().length == 2;
    }

    /** Returns false if no key matches. A key that leaves fields out may match several, and then says nothing about any of them. */
    private static boolean setPart(Json[] parts, Value[] keys, Json key, Json value) {
        int[] found = IntStream.range(0, keys.length)
                .filter(i -> key instanceof Json.Text text ? Matching.matchesKey(text, keys[i]) : Matching.matches(key, keys[i])).toArray();
        if (found.length == 1) {
            parts[found[0]] = value;
        }
        return found.length > 0;
    }

    private static Value[] repeated(Value set, int times) {
        Value[] sets = new Value[times];
        Arrays.fill(sets, set);
        return sets;
    }

    private static void product(Value[] sets, Json[] logged, Function<Value[], Value> build, Consumer<Value> use) {
        if (logged != null) {
            extend(new Value[sets.length], 0, sets, logged, parts -> use.accept(build.apply(parts.clone())));
        }
    }

    private static void extend(Value[] parts, int i, Value[] sets, Json[] logged, Consumer<Value[]> use) {
        if (i == parts.length) {
            use.accept(parts);
            return;
        }
        each(sets[i], logged[i], part -> {
            parts[i] = part;
            extend(parts, i + 1, sets, logged, use);
        });
    }

    /** Returns the most likely reading of a logged value, for a set that does not show the type of its elements. */
    private static Value literal(Json logged) {
        if (logged instanceof Json.Int n) {
            return IntValue.gen(n.value());
        } else if (logged instanceof Json.Bool b) {
            return b.value() ? BoolValue.ValTrue : BoolValue.ValFalse;
        } else if (logged instanceof Json.Array array) {
            return new TupleValue(Arrays.stream(array.items()).map(Selection::literal).toArray(Value[]::new));
        } else if (logged instanceof Json.Members object) {
            UniqueString[] names = Arrays.stream(object.keys()).map(key -> UniqueString.uniqueStringOf(key.text())).toArray(UniqueString[]::new);
            return new RecordValue(names, Arrays.stream(object.values()).map(Selection::literal).toArray(Value[]::new), false);
        }
        String text = ((Json.Text) logged).text();
        for (ModelValue name : ModelValue.mvs) {
            if (name.val.toString().equals(text)) {
                return name;
            }
        }
        return new StringValue(text);
    }

    /** Returns some elements of a set, and none of another value. */
    static List<Value> samples(Value set) {
        List<Value> list = new ArrayList<>();
        if (set instanceof SetOfRcdsValue records) { // its fields may range over infinite sets
            return List.of(new RecordValue(records.names, records.values, false));
        } else if (set instanceof SetEnumValue listed) {
            for (int i = 0; i < Math.min(listed.elems.size(), SAMPLES); i++) {
                list.add(listed.elems.elementAt(i));
            }
        }
        return list;
    }
}
