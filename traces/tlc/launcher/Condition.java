package purgelab;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tla2sany.semantic.FormalParamNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.st.Location;
import tlc2.value.impl.Enumerable;
import tlc2.value.impl.FcnRcdValue;
import tlc2.value.impl.LazyValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.SetOfFcnsValue;
import tlc2.value.impl.SetOfRcdsValue;
import tlc2.value.impl.StringValue;
import tlc2.value.impl.Value;
import tlc2.value.impl.ValueEnumeration;

/** An expression that lacks the wanted truth value. Condition in failure.go documents the result of describe. */
record Condition(Evaluator evaluator, SemanticNode node, Scope scope, boolean want, String relation, SemanticNode... operands) {
    static final String UNCHANGED = "UNCHANGED";
    static final Set<String> RELATIONS = Set.of("=", "/=", "<", ">", "\\leq", "\\geq", "\\in", "\\notin", "\\subseteq", "\\equiv");

    /** The longest text of a value. */
    private static final int MAX_LENGTH = 1 << 16;

    Map<String, Object> describe() {
        Map<String, Object> out = new LinkedHashMap<>();
        out.put("Span", span(node));
        out.put("Want", want);
        out.put("Relation", relation);
        out.put("Step", scope.state() + 1);
        if (scope.awaited() != null) {
            out.put("Awaited", Map.of("Span", span(scope.awaited().formula()), "Since", scope.awaited().since() + 1));
        }
        out.put("Primed", scope.mode() == Scope.Mode.PRIMED);
        out.put("Guard", scope.mode() == Scope.Mode.GUARDS);
        out.put("Path", scope.path().stream().map(d -> Map.of("Name", d.getName().toString(), "Span", span(d.getSource()))).toList());
        out.put("Bound", scope.bound().stream().map(b -> named(b.name(), b.value())).toList());
        out.put("Parameters", parameters());
        List<Object> sides = new ArrayList<>();
        List<Object> terms = new ArrayList<>();
        if (relation.equals(UNCHANGED)) {
            sides.add(term(node, scope.with(Scope.Mode.PRIMED)));
        }
        for (SemanticNode operand : operands) {
            sides.add(term(operand, scope));
        }
        addTerms(node, terms);
        out.put("Operands", sides);
        out.put("Terms", terms);
        if (want && relation.equals("\\in")) {
            out.put("Outside", outside("", evaluator.value(operands[0], scope), evaluator.value(operands[1], scope)));
        } else if (want && relation.equals("\\subseteq")) {
            out.put("Extra", extra(evaluator.value(operands[0], scope), evaluator.value(operands[1], scope)));
        }
        return out;
    }

    /** Returns the arguments of the innermost definition. */
    private List<Object> parameters() {
        List<Object> list = new ArrayList<>();
        if (scope.path().isEmpty()) {
            return list;
        }
        OpDefNode definition = scope.path().get(scope.path().size() - 1);
        for (FormalParamNode name : definition.getParams()) {
            Object argument = scope.context().lookup(name);
            try {
                if (argument instanceof LazyValue lazy) {
                    list.add(named(name, evaluator.value(lazy.expr, scope.with(lazy.con))));
                } else if (argument instanceof Value && name.getArity() == 0) {
                    list.add(named(name, argument));
                }
            } catch (RuntimeException e) {
                // An argument that the condition does not use may have no value.
            }
        }
        return list;
    }

    /** Adds the subexpressions that have the same meaning wherever they stand in the condition. */
    private void addTerms(SemanticNode parent, List<Object> terms) {
        if (!(parent instanceof OpApplNode e) || Set.of("'", "ENABLED", "$Except").contains(e.getOperator().getName().toString())) {
            return;
        }
        for (SemanticNode arg : e.getArgs()) {
            try {
                if (arg instanceof OpApplNode) {
                    terms.add(term(arg, scope));
                }
            } catch (RuntimeException undefined) {
                // A part that uses a quantifier's variable has no value, nor may the branch of an IF that is not taken.
            }
            addTerms(arg, terms);
        }
    }

    /** Narrows a value that is not in a set of records or functions down to the component at fault. */
    private static Map<String, String> outside(String path, Value value, Value set) {
        if (set instanceof SetOfRcdsValue records && value.toRcd() instanceof RecordValue r && r.size() == records.names.length) {
            for (int i = 0; i < records.names.length; i++) {
                Value field = r.select(new StringValue(records.names[i]));
                if (field != null && !records.values[i].member(field)) {
                    return outside(path + "." + records.names[i], field, records.values[i]);
                }
            }
        } else if (set instanceof SetOfFcnsValue functions && value.toFcnRcd() instanceof FcnRcdValue f) {
            Value[] keys = f.getDomainAsValues();
            for (int i = 0; i < keys.length; i++) {
                if (!functions.range.member(f.values[i])) {
                    return outside(path + "[" + keys[i] + "]", f.values[i], functions.range);
                }
            }
        }
        return Map.of("Path", path, "Value", text(value), "Set", text(set));
    }

    private static List<String> extra(Value subset, Value set) {
        List<String> list = new ArrayList<>();
        ValueEnumeration elements = ((Enumerable) subset.normalize()).elements();
        for (Value v = elements.nextElement(); v != null; v = elements.nextElement()) {
            if (!set.member(v)) {
                list.add(text(v));
            }
        }
        return list;
    }

    private Map<String, Object> term(SemanticNode e, Scope s) {
        return Map.of("Span", span(e), "Value", text(evaluator.value(e, s)), "Constant", evaluator.constant(e, s));
    }

    static Map<String, Object> named(FormalParamNode name, Object value) {
        return Map.of("Name", name.getName().toString(), "Value", text((Value) value));
    }

    private static String text(Value value) {
        value.deepNormalize();
        return shortened(value.toString());
    }

    static String shortened(String text) {
        return text.length() <= MAX_LENGTH ? text : text.substring(0, MAX_LENGTH) + "...";
    }

    static Map<String, Object> span(SemanticNode e) {
        Location at = e.getLocation();
        return Map.of("Module", at.source(),
                "From", Map.of("Line", at.beginLine(), "Column", at.beginColumn()),
                "To", Map.of("Line", at.endLine(), "Column", at.endColumn()));
    }
}
