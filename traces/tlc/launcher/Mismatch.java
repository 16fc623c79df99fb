package purgelab;

import static purgelab.Values.*;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.Value;

/** A place at which a logged value differs from the specification's. Mismatch in failure.go documents the kinds. */
record Mismatch(String kind, String path, Json logged, Value allowed) {
    /** A field that a logged object has, and a record with the given fields lacks. */
    record UnknownField(String name, String path, List<String> fields) {}

    /** Returns the innermost differences, or an empty list if the values match. */
    static List<Mismatch> between(String path, Json logged, Value value) {
        List<Mismatch> list = new ArrayList<>();
        if (Matching.matches(logged, value)) {
            return list;
        }
        Value[] components = componentsOf(value);
        if (components != null && logged instanceof Json.Members object) {
            for (int i = 0; i < object.keys().length; i++) {
                int at = Matching.find(value, object.keys()[i], null, 0);
                if (at < 0) {
                    list.add(new Mismatch("key", path, object.keys()[i], value));
                } else {
                    list.addAll(between(path + selector(value, at), object.values()[i], components[at]));
                }
            }
        } else if (components != null && logged instanceof Json.Array array && isIndexed(value) && array.items().length == components.length) {
            for (int i = 0; i < components.length; i++) {
                list.addAll(between(path + selector(value, i), array.items()[i], components[i]));
            }
        } else if (logged instanceof Json.Array array && elementsFor(array, value) != null) {
            Matching.Pairing pairing = new Matching.Pairing(array.items(), elementsFor(array, value));
            Value unlogged = pairing.unlogged();
            Json extra = pairing.extra();
            if (extra != null && unlogged != null) {
                list.add(new Mismatch("element", path, extra, unlogged));
            } else {
                list.add(extra != null ? new Mismatch("extra", path, extra, value) : new Mismatch("missing", path, logged, unlogged));
            }
        }
        return list.isEmpty() ? List.of(new Mismatch("value", path, logged, value)) : list;
    }

    /** Returns the elements of a set, or the pairs of a function that the array seems to list, or null. */
    private static Value[] elementsFor(Json.Array array, Value value) {
        if (componentsOf(value) == null) {
            return elementsOf(value);
        }
        boolean pairs = Arrays.stream(array.items()).allMatch(item -> item instanceof Json.Array a && a.items().length == 2);
        return pairs && !isIndexed(value) && !(value instanceof RecordValue) ? Matching.pairsOf(value) : null;
    }

    private static String selector(Value function, int i) {
        return function instanceof RecordValue r ? "." + r.names[i] : "[" + keyOf(function, i) + "]";
    }

    /** Looks for a field that is logged in the place of a record, but is none of the known strings. Returns null if there is none. */
    UnknownField unknownField(Set<String> known) {
        return switch (kind) {
            case "key" -> unknownField(new Json.Members(new Json.Text[] {(Json.Text) logged}, new Json[] {logged}), allowed, known);
            case "extra", "member" -> unknownField(new Json.Array(new Json[] {logged}), allowed, known);
            default -> unknownField(logged, allowed, known);
        };
    }

    private UnknownField unknownField(Json json, Value value, Set<String> known) {
        UnknownField found = null;
        if (json instanceof Json.Members object && componentsOf(value) != null) {
            for (int i = 0; found == null && i < object.keys().length; i++) {
                String name = object.keys()[i].text();
                int at = Matching.find(value, object.keys()[i], null, 0);
                if (at >= 0) {
                    found = unknownField(object.values()[i], componentsOf(value)[at], known);
                } else if (value instanceof RecordValue r && r.names.length > 0 && !known.contains(name)) {
                    found = new UnknownField(name, path, Arrays.stream(r.names).map(Object::toString).sorted().toList());
                }
            }
        } else if (json instanceof Json.Array array) {
            List<Value> parts = componentsOf(value) != null ? Arrays.asList(componentsOf(value)) : Selection.samples(value);
            for (int i = 0; found == null && i < array.items().length; i++) {
                for (int j = 0; found == null && j < Math.min(parts.size(), Selection.SAMPLES); j++) {
                    found = unknownField(array.items()[i], parts.get(j), known);
                }
            }
        }
        return found;
    }

    /** Reports whether the trace has a string of digits where the specification has numbers. */
    boolean quotesNumber() {
        boolean numbers = allowed instanceof IntValue || kind.equals("member") && allowed.toString().matches("(?s)Nat|Int|\\{?-?\\d.*");
        return numbers && logged instanceof Json.Text t && t.text().matches("-?\\d+");
    }

    /** `quantified` says that the path is a quantifier's variable. */
    Map<String, Object> describe(boolean quantified) {
        return Map.of("Kind", kind, "Path", path, "Logged", logged.toString(), "Allowed", Condition.shortened(allowed.toString()),
                "Quantified", quantified, "Quoted", quotesNumber());
    }
}
