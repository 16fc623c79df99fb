package purgelab;

import static purgelab.Values.*;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.ModelValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.StringValue;
import tlc2.value.impl.TupleValue;
import tlc2.value.impl.Value;

/** The rule by which logged JSON matches a settled TLA+ value. docs/own-traces.md states it. */
final class Matching {
    static boolean matches(Json logged, Value value) {
        if (logged instanceof Json.Int n) {
            return value instanceof IntValue v && v.val == n.value();
        } else if (logged instanceof Json.Text t) {
            return t.text().equals(nameOf(value));
        } else if (logged instanceof Json.Bool b) {
            return value instanceof BoolValue v && v.val == b.value();
        } else if (logged instanceof Json.Members object) {
            return matchesMembers(object, value);
        }
        Json[] items = ((Json.Array) logged).items();
        Value[] components = componentsOf(value);
        if (components == null) {
            Value[] elements = elementsOf(value);
            return elements != null && items.length >= elements.length && new Pairing(items, elements).complete();
        }
        return items.length == components.length && (isIndexed(value) && matchesInOrder(items, components) || matchesPairs(items, value));
    }

    /** Returns the text of a string or a model value, and otherwise null. */
    private static String nameOf(Value value) {
        return value instanceof StringValue s ? s.val.toString() : value instanceof ModelValue m ? m.val.toString() : null;
    }

    private static boolean matchesInOrder(Json[] items, Value[] components) {
        for (int i = 0; i < items.length; i++) {
            if (!matches(items[i], components[i])) {
                return false;
            }
        }
        return true;
    }

    private static boolean matchesPairs(Json[] items, Value function) {
        return !(function instanceof RecordValue) && !isSequence(function) && new Pairing(items, pairsOf(function)).complete();
    }

    /** A sequence is never read as pairs, because its items may be pairs themselves. */
    static boolean isSequence(Value function) {
        return isIndexed(function) && (componentsOf(function).length == 0 || ((IntValue) keyOf(function, 0)).val == 1);
    }

    static Value[] pairsOf(Value function) {
        Value[] components = componentsOf(function);
        Value[] pairs = new Value[components.length];
        for (int i = 0; i < pairs.length; i++) {
            pairs[i] = new TupleValue(new Value[] {keyOf(function, i), components[i]});
        }
        return pairs;
    }

    private static boolean matchesMembers(Json.Members object, Value function) {
        if (componentsOf(function) == null) {
            return false;
        }
        int at = -1;
        for (int i = 0; i < object.keys().length; i++) {
            at = find(function, object.keys()[i], object.values()[i], at + 1);
            if (at < 0) {
                return false;
            }
        }
        return true;
    }

    /**
     * Returns the index of a component that has the key and, unless that is null, the value; or -1. The search begins
     * at the index from, because programs tend to log the keys in order.
     */
    static int find(Value function, Json.Text key, Json value, int from) {
        Value[] components = componentsOf(function);
        if (components.length > 0 && key.asKey() instanceof Json.Int n && keyOf(function, 0) instanceof IntValue first) {
            from = Math.floorMod(n.value() - first.val, components.length);
        }
        for (int tried = 0; tried < components.length; tried++) {
            int i = (from + tried) % components.length;
            boolean hasKey = function instanceof RecordValue r ? r.names[i].toString().equals(key.text()) : matchesKey(key, keyOf(function, i));
            if (hasKey && (value == null || matches(value, components[i]))) {
                return i;
            }
        }
        return -1;
    }

    static boolean matchesKey(Json.Text key, Value value) {
        if (key.text().startsWith("<<") && componentsOf(value) != null) {
            return withoutSpaces(key.text()).equals(withoutSpaces(value.toString()));
        }
        return matches(key, value) || key.asKey() != null && matches(key.asKey(), value);
    }

    /** Removes the white space around the punctuation of a tuple in TLA+. */
    private static String withoutSpaces(String tuple) {
        return tuple.replaceAll("\\s*(<<|>>|,)\\s*", "$1");
    }

    /**
     * Assigns the items of an array to the elements of a set. An item that leaves fields out may match several elements,
     * so this is a bipartite matching, by Kuhn's augmenting paths. Hashes find the partners of complete items first.
     */
    static final class Pairing {
        private static final int FREE = -1;

        private final Json[] items;
        private final Value[] elements;
        private final int[] elementOf;
        private final boolean[] covered;

        Pairing(Json[] items, Value[] elements) {
            this.items = items;
            this.elements = elements;
            elementOf = new int[items.length];
            covered = new boolean[elements.length];
            Arrays.fill(elementOf, FREE);
            if (items.length > 4) {
                pairByHash();
            }
        }

        /** Reports whether each element has an item of its own, and each further item repeats an element. */
        boolean complete() {
            return unlogged() == null && extra() == null;
        }

        /** Returns an element for which no item is left, or null. */
        Value unlogged() {
            for (int e = 0; e < elements.length; e++) {
                if (!covered[e] && !cover(e, new boolean[items.length])) {
                    return elements[e];
                }
            }
            return null;
        }

        /** Returns an item that matches no element, or null. */
        Json extra() {
            for (int i = 0; i < items.length; i++) {
                Json item = items[i];
                if (elementOf[i] == FREE && Arrays.stream(elements).noneMatch(element -> matches(item, element))) {
                    return item;
                }
            }
            return null;
        }

        private void pairByHash() {
            Map<Integer, List<Integer>> byHash = new HashMap<>();
            for (int e = 0; e < elements.length; e++) {
                byHash.computeIfAbsent(hash(elements[e]), _ -> new ArrayList<>()).add(e);
            }
            for (int i = 0; i < items.length; i++) {
                for (int e : byHash.getOrDefault(hash(items[i]), List.of())) {
                    if (!covered[e] && matches(items[i], elements[e])) {
                        pair(i, e);
                        break;
                    }
                }
            }
        }

        private boolean cover(int e, boolean[] visited) {
            for (int i = 0; i < items.length; i++) {
                if (elementOf[i] == FREE && matches(items[i], elements[e])) {
                    pair(i, e);
                    return true;
                }
            }
            for (int i = 0; i < items.length; i++) {
                if (elementOf[i] != FREE && !visited[i] && matches(items[i], elements[e])) {
                    visited[i] = true;
                    if (cover(elementOf[i], visited)) {
                        pair(i, e);
                        return true;
                    }
                }
            }
            return false;
        }

        private void pair(int item, int element) {
            elementOf[item] = element;
            covered[element] = true;
        }

        /** Both hashes add up the atoms, so that they agree however a collection is written, except as pairs. */
        private static int hash(Json logged) {
            Json[] parts = logged instanceof Json.Array a ? a.items() : logged instanceof Json.Members m ? m.values() : null;
            if (parts == null) {
                return logged instanceof Json.Int n ? mix(n.value()) : logged instanceof Json.Text t ? mix(t.text().hashCode()) : 0;
            }
            int sum = 0;
            for (Json part : parts) {
                sum += hash(part);
            }
            return sum;
        }

        private static int hash(Value value) {
            Value[] parts = componentsOf(value) != null ? componentsOf(value) : elementsOf(value);
            if (parts == null) {
                return value instanceof IntValue n ? mix(n.val) : nameOf(value) != null ? mix(nameOf(value).hashCode()) : 0;
            }
            int sum = 0;
            for (Value part : parts) {
                sum += hash(part);
            }
            return sum;
        }

        private static int mix(int n) {
            int h = (n + 1) * 0x9e3779b1;
            return (h ^ h >>> 15) * 0x85ebca6b;
        }
    }
}
