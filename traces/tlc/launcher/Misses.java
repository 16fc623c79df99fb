package purgelab;

import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SymbolNode;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.Enumerable;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.Value;

/** Follows the attempts of Steps to match an event, and keeps those that come closest. */
final class Misses {
    /** How far an attempt has come. */
    enum Stage { BEFORE_ACTION, WITHIN_ACTION, EFFECTS }

    /**
     * A false guard, which Explainer takes apart, or else an expression that is blamed as a whole.
     *
     * @param range the set of a choice, or null
     * @param mismatch null unless a logged value is at fault
     */
    record Fault(SemanticNode node, Scope scope, boolean guard, boolean want, SemanticNode range, Mismatch mismatch) {}

    /** A set from which the attempt has chosen a value that the trace does not give. */
    private record Range(SemanticNode node, Context context) {}

    /** An attempt. It has satisfied so many conjuncts, and disagrees with so many logged values. */
    record Miss(Stage stage, int mismatches, int conjuncts, List<Fault> faults, List<Range> ranges, TLCState from, TLCState to) {}

    private static final Comparator<Miss> CLOSEST = Comparator.comparing(Miss::stage).reversed()
            .thenComparing(Miss::mismatches).thenComparing(miss -> miss.stage == Stage.EFFECTS ? 0 : -miss.conjuncts);
    private static final int MAX_CONDITIONS = 3;

    private final Tool tool;
    private final List<Miss> closest = new ArrayList<>();
    private final List<Fault> differences = new ArrayList<>();
    private final List<Range> ranges = new ArrayList<>();
    private TLCState from;
    private TLCState to;
    private int conjuncts;

    /** The constants that may have kept the closest attempts from matching, with their values. describe fills it. */
    final Map<String, String> bounds = new LinkedHashMap<>();

    /** The variables that their failed conditions read. describe fills it too. */
    final List<String> variables = new ArrayList<>();

    Misses(Tool tool) {
        this.tool = tool;
    }

    /** Starts on the steps from another state. `partial` is the next state, which Steps fills as it goes. */
    void begin(TLCState before, TLCState partial) {
        from = before;
        to = partial;
    }

    /** Returns null if nothing has failed. */
    Miss closest() {
        return closest.isEmpty() ? null : closest.get(0);
    }

    void advancing(Runnable next) {
        conjuncts++;
        try {
            next.run();
        } finally {
            conjuncts--;
        }
    }

    void guard(SemanticNode node, Scope s, boolean want, boolean withinAction) {
        offer(stage(withinAction), differences.size(), List.of(new Fault(node, s, true, want, null, null)));
    }

    void assertion(SemanticNode node, Scope s, boolean withinAction) {
        offer(stage(withinAction), differences.size(), List.of(new Fault(node, s, false, true, null, null)));
    }

    void arguments(OpApplNode call, Scope s, List<Mismatch> mismatches) {
        offer(Stage.BEFORE_ACTION, mismatches.size(), mismatches.stream().map(m -> new Fault(call, s, false, true, null, m)).toList());
    }

    /** Goes on with a step whose conjunct e disagrees with the logged state. */
    void differing(OpApplNode e, Scope s, List<Mismatch> mismatches, Runnable then) {
        int before = differences.size();
        mismatches.forEach(m -> differences.add(new Fault(e, s, false, true, null, m)));
        try {
            then.run();
        } finally {
            differences.subList(before, differences.size()).clear();
        }
    }

    void completed() {
        if (!differences.isEmpty()) {
            offer(Stage.EFFECTS, differences.size(), List.copyOf(differences));
        }
    }

    /** Makes the choice of a value from a set. `choice` has the set, and the logged value or null. */
    void choosing(OpApplNode e, SemanticNode range, Mismatch choice, Scope s, boolean withinAction, Consumer<Value> chosen) {
        int before = ranges.size();
        boolean[] found = {false};
        if (choice.logged() == null) {
            ranges.add(new Range(range, s.context()));
        }
        try {
            Selection.each(choice.allowed(), choice.logged(), element -> {
                found[0] = true;
                chosen.accept(element);
            });
        } finally {
            ranges.subList(before, ranges.size()).clear();
        }
        if (!found[0]) {
            Mismatch mismatch = choice.logged() == null ? null : choice;
            Stage stage = mismatch != null && withinAction ? Stage.EFFECTS : stage(withinAction);
            offer(stage, differences.size() + (mismatch == null ? 0 : 1), List.of(new Fault(e, s, false, true, range, mismatch)));
        }
    }

    private static Stage stage(boolean withinAction) {
        return withinAction ? Stage.WITHIN_ACTION : Stage.BEFORE_ACTION;
    }

    private void offer(Stage stage, int mismatches, List<Fault> faults) {
        Miss miss = new Miss(stage, mismatches, conjuncts, faults, List.copyOf(ranges), from, to.copy());
        int order = closest.isEmpty() ? -1 : CLOSEST.compare(miss, closest.get(0));
        if (order < 0) {
            closest.clear();
        }
        // Equally close guards are alternatives, and all of them are shown if they fail in the same state.
        if (order < 0 || order == 0 && stage != Stage.EFFECTS && from == closest.get(0).from && closest.size() < MAX_CONDITIONS) {
            closest.add(miss);
        }
    }

    /** Returns the conditions of the closest attempts, as Condition.describe does. */
    List<Map<String, Object>> describe() {
        List<Map<String, Object>> list = new ArrayList<>();
        for (Miss miss : closest) {
            Behaviour step = new Behaviour(miss.from == null ? List.of(miss.to) : List.of(miss.from, miss.to), Behaviour.FINITE);
            for (Fault fault : miss.faults.subList(0, Math.min(miss.faults.size(), MAX_CONDITIONS))) {
                list.addAll(describe(fault, step));
            }
            for (Range range : miss.ranges) {
                addBounds(range.node, range.context, false);
            }
        }
        return list;
    }

    private List<Map<String, Object>> describe(Fault fault, Behaviour step) {
        if (fault.guard) {
            try {
                Finding finding = new Explainer(tool, step).check(fault.node, fault.scope, fault.want);
                if (!finding.conditions().isEmpty()) {
                    blame(finding);
                    return finding.describe();
                }
            } catch (RuntimeException undefined) {
                // A part of the guard has no value, so the guard is blamed as a whole.
            }
        }
        Evaluator evaluator = new Evaluator(tool, step);
        boolean unchanged = Nodes.opcode(fault.node) == OPCODE_unchanged || Nodes.opcode(fault.node) == OPCODE_sa;
        if (unchanged && fault.mismatch != null) {
            variables.add(fault.mismatch.path().split("[.\\[]")[0]);
        } else {
            variables.addAll(new Vocabulary(tool).add(fault.range == null ? fault.node : fault.range, fault.scope.context()).variables);
        }
        if (fault.range != null && (fault.mismatch == null || !fault.mismatch.quotesNumber())) {
            addBounds(fault.range, fault.scope.context(), fault.mismatch != null);
        }
        if (fault.range != null && fault.mismatch == null) {
            return List.of(new Condition(evaluator, fault.node, fault.scope, true, "empty", fault.range).describe());
        }
        // Of a quantifier, only the set is at fault.
        SemanticNode blamed = fault.range != null && Nodes.opcode(fault.node) == OPCODE_be ? fault.range : fault.node;
        Map<String, Object> condition = new Condition(evaluator, blamed, fault.scope, fault.want, "").describe();
        if (fault.mismatch != null) {
            condition.put("Mismatch", fault.mismatch.describe(blamed == fault.range));
        }
        if (unchanged || step.last() == 0) { // the terms do not explain the value
            condition.put("Terms", List.of());
        }
        return List.of(condition);
    }

    /** Adds the bounds and the variables of the failed conditions. */
    void blame(Finding finding) {
        for (Condition condition : finding.conditions()) {
            variables.addAll(new Vocabulary(tool).add(condition.node(), condition.scope().context()).variables);
            for (SemanticNode operand : tooSmall(condition)) {
                addBounds(operand, condition.scope().context(), condition.relation().equals("\\in"));
            }
        }
    }

    /** Returns the operands of a false condition that may make it true by growing. A quorum, for example, is no bound. */
    private static List<SemanticNode> tooSmall(Condition condition) {
        List<SemanticNode> operands = List.of(condition.operands());
        boolean want = condition.want();
        return switch (condition.relation()) {
            case "<", "\\leq" -> List.of(operands.get(want ? 1 : 0));
            case ">", "\\geq" -> List.of(operands.get(want ? 0 : 1));
            case "\\in", "\\subseteq" -> want ? List.of(operands.get(1)) : List.of();
            case "/=", "empty" -> want ? operands : List.of();
            case "=" -> want ? List.of() : operands;
            default -> List.of();
        };
    }

    /** Adds the numbers, and perhaps the sets, among the constants on which an expression depends. */
    private void addBounds(SemanticNode node, Context c, boolean sets) {
        for (SymbolNode constant : new Vocabulary(tool).add(node, c).constants) {
            Object meaning = tool.lookup(constant, Context.Empty, false);
            if (meaning instanceof OpDefNode definition) {
                meaning = tool.lookup(definition, Context.Empty, false);
            }
            if (meaning instanceof IntValue || sets && meaning instanceof Enumerable) {
                bounds.put(constant.getName().toString(), Condition.shortened(meaning.toString()));
            }
        }
    }
}
