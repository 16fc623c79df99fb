package purgelab;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tla2sany.semantic.FormalParamNode;
import tla2sany.semantic.OpDefNode;
import tlc2.tool.Action;
import tlc2.tool.EvalControl;
import tlc2.tool.TLCState;
import tlc2.tool.coverage.CostModel;
import tlc2.value.impl.Value;

/** Adds to the result of a trace why its search has ended. */
final class Rejection {
    /** The most formulas that are tried to explain an event, and to find the steps of one other action. */
    private static final long EXPLAINING = 2_000_000;
    private static final long ENABLING = 20_000;
    /** The most states whose steps are explained. */
    private static final int STATES = 2_000;
    /** The most calls of one action that are listed as enabled. */
    private static final int CALLS = 3;

    private final Specification spec;
    private final TraceSearch.Settings settings;
    private final Map<String, Object> result;

    Rejection(Specification spec, TraceSearch.Settings settings, Map<String, Object> result) {
        this.spec = spec;
        this.settings = settings;
        this.result = result;
    }

    /** Explains why no step from the sources matches. They are null if no initial state does. */
    void stuck(List<Candidate> sources, Steps.Goal goal) {
        Misses misses = new Misses(spec.tool);
        if (sources == null) {
            explain(goal, null, misses, EXPLAINING);
            describe(misses, goal);
            return;
        }
        List<Candidate> tried = sources.subList(0, Math.min(sources.size(), STATES));
        for (Candidate source : tried) {
            explain(goal, source.state, misses, EXPLAINING / tried.size());
        }
        Candidate closest = tried.stream().filter(c -> misses.closest() == null || c.state == misses.closest().from()).findFirst().orElseThrow();
        result.put("States", sources.size());
        result.put("History", history(closest.history()));
        result.put("Enabled", enabled(closest.state));
        describe(misses, goal);
        addBoundsOfSilentActions(closest.state, misses);
        addBoundsOfSilentActions(sources.getLast().state, misses); // it has the most silent steps
    }

    private void explain(Steps.Goal goal, TLCState from, Misses misses, long budget) {
        new Steps(spec, goal, from, _ -> {}).explainingTo(misses).within(budget).generate();
    }

    private void describe(Misses misses, Steps.Goal goal) {
        result.put("Bounds", misses.bounds);
        result.put("Read", misses.variables);
        try {
            result.put("Failure", Map.of("Action", goal.action(), "Conditions", misses.describe(),
                    "Together", misses.closest() != null && misses.closest().stage() == Misses.Stage.EFFECTS));
        } catch (RuntimeException e) {
            result.put("Failure", Map.of("Problem", EvaluationError.message(e)));
        }
        if (misses.closest() == null) {
            return;
        }
        Set<String> known = spec.vocabulary().strings;
        for (Misses.Fault fault : misses.closest().faults()) {
            Mismatch.UnknownField field = fault.mismatch() == null ? null : fault.mismatch().unknownField(known);
            if (field != null) {
                throw new TraceEvents.UnknownName("field", (Integer) result.get("Line"), field.name(), field.path(), field.fields());
            }
        }
    }

    /** A bound that stops a silent action shows only in its effect on a later event. */
    private void addBoundsOfSilentActions(TLCState state, Misses into) {
        for (String action : settings.silent()) {
            Misses misses = new Misses(spec.tool);
            explain(new Steps.Goal(action, null, null), state, misses, ENABLING);
            try {
                misses.describe();
            } catch (RuntimeException undefined) {
                continue;
            }
            into.bounds.putAll(misses.bounds);
        }
    }

    /** Lists the first calls of each action that is enabled. */
    private List<Object> enabled(TLCState state) {
        List<Object> list = new ArrayList<>();
        for (String action : spec.actions.listed) {
            Set<List<Object>> calls = new LinkedHashSet<>();
            Steps steps = new Steps(spec, new Steps.Goal(action, null, null), state, step -> {
                calls.add(arguments(step.named(), state, step.state()));
                if (calls.size() > CALLS || step.named().arguments().length == 0) {
                    throw new Steps.Enough();
                }
            });
            boolean complete = steps.within(ENABLING).generate() && steps.error() == null || calls.contains(List.of());
            if (!calls.isEmpty() || !complete) {
                list.add(Map.of("Action", action, "Calls", calls.stream().limit(CALLS).toList(), "More", !complete));
            }
        }
        return list;
    }

    void violation(Candidate.Violation violation) {
        Specification.Check check = violation.check();
        List<Candidate> history = violation.history();
        Candidate last = history.getLast();
        List<TLCState> states = check.onStep() ? List.of(history.get(history.size() - 2).state, last.state) : List.of(last.state);
        Action formula = check.formula();
        OpDefNode definition = spec.tool.getRootModule().getOpDef(check.name());
        Scope scope = definition == null ? Scope.of(formula) : Scope.of(formula).enter(definition, formula.con);
        result.put("Property", check.name());
        result.put("History", history(history));
        try {
            Finding finding = new Explainer(spec.tool, new Behaviour(states, Behaviour.FINITE)).check(formula.pred, scope, true);
            Misses misses = new Misses(spec.tool);
            misses.blame(finding);
            result.put("Read", misses.variables);
            result.put("Bounds", misses.bounds);
            result.put("Failure", Map.of("Formula", check.name(), "Conditions", finding.describe(), "Others", finding.others(),
                    "OnlyGuards", finding.onlyGuardsFail()));
        } catch (RuntimeException e) {
            result.put("Failure", Map.of("Problem", EvaluationError.message(e)));
        }
    }

    private List<Object> history(List<Candidate> candidates) {
        List<Object> list = new ArrayList<>();
        TLCState before = candidates.get(0).before();
        for (Candidate c : candidates) {
            Map<String, Object> step = new LinkedHashMap<>(Map.of("Line", c.line, "Silent", c.silent, "State", c.state.toString()));
            if (c.call != null) {
                step.put("Action", c.call.name());
                step.put("Arguments", before == null ? List.of() : arguments(c.call, before, c.state));
            }
            list.add(step);
            before = c.state;
        }
        return list;
    }

    private List<Object> arguments(Steps.Call call, TLCState from, TLCState to) {
        List<Object> list = new ArrayList<>();
        FormalParamNode[] parameters = (call.action().symbol() instanceof OpDefNode declared ? declared : call.action().definition()).getParams();
        for (int i = 0; i < call.arguments().length; i++) {
            try {
                if (parameters[i].getArity() == 0) {
                    Value value = spec.tool.eval(call.arguments()[i], call.context(), from, to, EvalControl.Clear, CostModel.DO_NOT_RECORD);
                    list.add(Condition.named(parameters[i], value));
                }
            } catch (RuntimeException undefined) {
                // An argument that the step does not use may have no value.
            }
        }
        return list;
    }
}
