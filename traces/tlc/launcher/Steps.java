package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.FormalParamNode;
import tla2sany.semantic.LabelNode;
import tla2sany.semantic.LetInNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tla2sany.semantic.SymbolNode;
import tlc2.tool.Action;
import tlc2.tool.EvalControl;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.TLCState;
import tlc2.tool.coverage.CostModel;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.LazyValue;
import tlc2.value.impl.TupleValue;
import tlc2.value.impl.Value;

/**
 * Generates the steps of the next-state relation that agree with an event, or the initial states that do. It reads a formula
 * as TLC does, from left to right, where x' = e and x' \in S give x' a value. In addition it skips the alternatives that
 * cannot call the event's action, and takes logged values in place of enumerating sets. TLC evaluates all other expressions.
 */
final class Steps {
    /**
     * What an event asks for. The arguments, the state and each variable's value may be null.
     *
     * @param name is "" for the initial states
     * @param action the name without its instances
     */
    record Goal(String name, String action, Json arguments, Json[] state) {
        Goal(String name, Json arguments, Json[] state) {
            this(name, ActionTable.bareName(name), arguments, state);
        }

        /** Reports whether the event names an action that is called within the given instances. */
        boolean names(String instances, ActionTable.Entry called) {
            return called.names().contains(name) || !instances.isEmpty() && name.startsWith(instances) && called.names().contains(name.substring(instances.length()));
        }
    }

    /** A call of an action, under its name with all instances, and the calls that the step has made before it. */
    record Call(String name, ActionTable.Entry action, ExprOrOpArgNode[] arguments, Context context, Call earlier) {}

    /** The state after a step, the call that its event names, and the last of all its calls. */
    record Step(TLCState state, Call named, Call calls) {}

    /** Ends the generation early. */
    static final class Enough extends Error {
        Enough() {
            super(null, null, false, false);
        }
    }

    /**
     * The conjuncts that remain.
     *
     * @param test says that the node is only evaluated, because its variables have received their values
     * @param reaches says that one of the conjuncts can call the action
     */
    private record Pending(SemanticNode node, Scope scope, boolean test, boolean reaches, Pending rest) {}

    private final Specification spec;
    private final Tool tool;
    private final Goal goal;
    /** The state before the step; null for the initial states. */
    private final TLCState from;
    private final TLCState to = TLCState.Empty.createEmpty();
    private final Consumer<Step> use;

    /** If set, it learns why alternatives fail, and a step goes on even if it disagrees with the logged state. */
    private Misses misses;
    private long budget = Long.MAX_VALUE;
    private EvaluationError error;
    /** The last expression that TLC has evaluated. */
    private SemanticNode evaluated;
    private Context evaluatedIn;

    private Call calls;
    private Call named;
    /** The arguments of `named` had no values when it was called, so they are compared at the end. */
    private boolean deferred;

    Steps(Specification spec, Goal goal, TLCState from, Consumer<Step> use) {
        this.spec = spec;
        this.tool = spec.tool;
        this.goal = goal;
        this.from = from;
        this.use = use;
    }

    Steps explainingTo(Misses observer) {
        misses = observer;
        observer.begin(from, to);
        return this;
    }

    /** Limits the number of formulas that are tried. */
    Steps within(long formulas) {
        budget = formulas;
        return this;
    }

    /** Returns the first expression that had no value, or null. The alternative that contains it was skipped. */
    EvaluationError error() {
        return error;
    }

    /** Returns false if it has ended early. */
    boolean generate() {
        List<Action> conjuncts = from == null ? spec.initial : List.of(tool.getNextStateSpec());
        ActionTable.Entry root = spec.actions.root;
        if (from != null && root != null) {
            calls = new Call(root.name(), root, new ExprOrOpArgNode[0], Context.Empty, null);
            named = goal.names("", root) ? calls : null;
        }
        Pending all = null;
        for (Action conjunct : conjuncts.reversed()) {
            OpDefNode definition = from == null ? conjunct.getOpDef() : root == null ? null : root.definition();
            Scope s = Scope.of(conjunct);
            all = push(conjunct.pred, definition == null ? s : enter(s, definition, conjunct.con), all);
        }
        try {
            proceed(all);
            return true;
        } catch (Enough stop) {
            return false;
        }
    }

    private boolean seeking() {
        return named == null && from != null;
    }

    private Pending push(SemanticNode node, Scope s, Pending rest) {
        return new Pending(node, s, false, seeking() && (reaches(rest) || spec.actions.reaches(node, goal.action)), rest);
    }

    private static boolean reaches(Pending rest) {
        return rest != null && rest.reaches;
    }

    /** Only an explanation needs the whole path of definitions. */
    private Scope enter(Scope s, OpDefNode definition, Context inner) {
        return misses == null && definition.getName().toString().indexOf('!') < 0 ? s.with(inner) : s.enter(definition, inner);
    }

    private void proceed(Pending rest) {
        if (rest == null) {
            finish();
        } else if (rest.test) {
            guard(rest.node, rest.scope, rest.rest);
        } else if (misses == null) {
            solve(rest.node, rest.scope, rest.rest);
        } else {
            misses.advancing(() -> solve(rest.node, rest.scope, rest.rest));
        }
    }

    private void finish() {
        if (seeking() || deferred && !argumentMismatches(named).isEmpty()) {
            return;
        } else if (!to.allAssigned()) {
            String variable = to.getUnassigned().iterator().next().getName().toString();
            throw new IllegalArgumentException((from == null ? "the initial predicate" : goal.name) + " gives the variable " + variable + " no value");
        } else if (misses != null) {
            misses.completed();
        }
        use.accept(new Step(to.copy(), named, calls));
    }

    private void solve(SemanticNode node, Scope s, Pending rest) {
        if (seeking() && !reaches(rest) && !spec.actions.reaches(node, goal.action)) {
            return;
        } else if (--budget < 0) {
            throw new Enough();
        }
        try {
            if (node instanceof OpApplNode e) {
                apply(e, s, rest);
            } else if (node instanceof LetInNode let) {
                solve(let.getBody(), s, rest);
            } else if (node instanceof LabelNode label) {
                solve(label.getBody(), s, rest);
            } else if (node instanceof SubstInNode instance) {
                solve(instance.getBody(), s.with(substitute(tool, instance, s.context())), rest);
            } else {
                guard(node, s, rest);
            }
        } catch (RuntimeException e) {
            if (!EvaluationError.isAssertion(e)) {
                error = error == null ? errorAt(node, e) : error;
            } else if (misses != null) {
                misses.assertion(node, s, !seeking());
            }
        }
    }

    private void apply(OpApplNode e, Scope s, Pending rest) {
        if (spec.onlyTests(e, s.context(), from == null) || from == null && to.allAssigned()) {
            guard(e, s, rest);
            return;
        }
        ExprOrOpArgNode[] args = e.getArgs();
        switch (opcode(e)) {
            case 0 -> call(e, s, rest);
            case OPCODE_cl, OPCODE_land -> {
                for (int i = args.length - 1; i > 0; i--) {
                    rest = push(args[i], s, rest);
                }
                solve(args[0], s, rest);
            }
            case OPCODE_dl, OPCODE_lor -> {
                for (ExprOrOpArgNode arg : args) {
                    solve(arg, s, rest);
                }
            }
            case OPCODE_be -> exists(e, 0, 0, s, s.context(), rest);
            case OPCODE_bf -> forAll(e, s, rest);
            case OPCODE_ite -> branch(args[0], args[1], args[2], s, rest);
            case OPCODE_implies -> branch(args[0], args[1], null, s, rest);
            case OPCODE_case -> cases(e, s, rest);
            case OPCODE_nop -> solve(args[0], s, rest);
            case OPCODE_eq, OPCODE_in -> assignment(e, s, rest);
            case OPCODE_unchanged -> unchanged(e, args[0], s, rest);
            case OPCODE_sa -> {
                solve(args[0], s, rest);
                unchanged(e, args[1], s, rest);
            }
            case OPCODE_aa -> solve(args[0], s, new Pending(e, s, true, reaches(rest), rest));
            default -> guard(e, s, rest);
        }
    }

    private Value value(SemanticNode node, Context c) {
        evaluated = node;
        evaluatedIn = c;
        return value(tool, node, c, to);
    }

    private Value value(Tool evaluator, SemanticNode node, Context c, TLCState next) {
        return from == null ? evaluator.eval(node, c, next, TLCState.Empty, EvalControl.Init, CostModel.DO_NOT_RECORD)
                : evaluator.eval(node, c, from, next, EvalControl.Clear, CostModel.DO_NOT_RECORD);
    }

    private EvaluationError errorAt(SemanticNode node, RuntimeException cause) {
        SemanticNode last = evaluated;
        Context c = evaluatedIn;
        TLCState partial = to.copy();
        return new EvaluationError(node, cause, evaluator -> value(evaluator, last, c, partial));
    }

    private boolean holds(SemanticNode node, Scope s) {
        Value value = value(node, s.context());
        if (value instanceof BoolValue truth) {
            return truth.val;
        }
        throw new IllegalArgumentException("expected TRUE or FALSE, but the value is " + value);
    }

    private void guard(SemanticNode node, Scope s, Pending rest) {
        if (holds(node, s)) {
            proceed(rest);
        } else if (misses != null) {
            misses.guard(node, s, true, !seeking());
        }
    }

    /** `otherwise` is null for TRUE. */
    private void branch(SemanticNode condition, SemanticNode then, SemanticNode otherwise, Scope s, Pending rest) {
        boolean truth = holds(condition, s);
        SemanticNode taken = truth ? then : otherwise;
        if (misses != null && seeking() && !reaches(rest) && (taken == null || !spec.actions.reaches(taken, goal.action))) {
            misses.guard(condition, s, !truth, false);
        } else if (taken == null) {
            proceed(rest);
        } else {
            solve(taken, s, rest);
        }
    }

    private void cases(OpApplNode e, Scope s, Pending rest) {
        for (ExprOrOpArgNode arm : e.getArgs()) {
            ExprOrOpArgNode[] pair = argumentsOf(arm);
            boolean taken = pair[0] == null || holds(pair[0], s); // OTHER has no guard
            if (misses != null && pair[0] != null && seeking() && taken != spec.actions.reaches(pair[1], goal.action)) {
                misses.guard(pair[0], s, !taken, false);
            }
            if (taken) {
                solve(pair[1], s, rest);
                return;
            }
        }
        throw new IllegalArgumentException("no condition of the CASE is true");
    }

    private void call(OpApplNode e, Scope s, Pending rest) {
        Object meaning = tool.lookup(e.getOperator(), s.context(), false);
        if (meaning instanceof LazyValue argument) {
            solve(argument.expr, s.with(argument.con), rest);
            return;
        }
        if (!(meaning instanceof OpDefNode definition) || definition.getBody() == null) {
            guard(e, s, rest);
            return;
        }
        Call earlier = calls;
        Call wasNamed = named;
        boolean wasDeferred = deferred;
        try {
            ActionTable.Entry action = from == null ? null : spec.actions.entryOf(e.getOperator(), definition);
            if (action != null) {
                String instances = s.instances();
                calls = new Call(instances.isEmpty() ? action.name() : instances + action.name(), action, e.getArgs(), s.context(), earlier);
                if (named == null && goal.names(instances, action) && action.arrange(goal.arguments) != null) {
                    compareArguments(e, s);
                }
            }
            boolean cache = from != null && misses == null;
            solve(definition.getBody(), enter(s, definition, tool.getOpContext(definition, e.getArgs(), s.context(), cache)), rest);
        } finally {
            calls = earlier;
            named = wasNamed;
            deferred = wasDeferred;
        }
    }

    private void compareArguments(OpApplNode e, Scope s) {
        List<Mismatch> mismatches = List.of();
        try {
            mismatches = argumentMismatches(calls);
        } catch (RuntimeException undefined) { // as in Handle(Head(queue)), before the guard that the queue is not empty
            deferred = true;
        }
        if (mismatches.isEmpty()) {
            named = calls;
        } else if (misses != null) {
            misses.arguments(e, s, mismatches);
        }
    }

    private List<Mismatch> argumentMismatches(Call call) {
        List<Mismatch> list = new ArrayList<>(0);
        Json[] logged = call.action.arrange(goal.arguments);
        for (int i = 0; i < logged.length; i++) {
            Value value = logged[i] == null ? null : Values.settle(value(call.arguments[i], call.context), null);
            if (value != null && !Matching.matches(logged[i], value)) {
                list.addAll(Mismatch.between(call.action.parameters().get(i), logged[i], value));
            }
        }
        return list;
    }

    /** Gives values to the quantifier's variables, from the one at the index of a group on. */
    private void exists(OpApplNode e, int group, int index, Scope s, Context inner, Pending rest) {
        FormalParamNode[][] groups = e.getBdedQuantSymbolLists();
        if (group == groups.length) {
            solve(e.getArgs()[0], misses == null ? s.with(inner) : s.bind(groups, inner), rest);
            return;
        }
        FormalParamNode[] names = groups[group];
        SemanticNode range = e.getBdedQuantBounds()[group];
        boolean tuple = e.isBdedQuantATuple()[group];
        boolean last = tuple || index + 1 == names.length;
        Json logged = tuple ? null : pinned(e.getArgs()[0], names[index], s, rest);
        choose(e, range, names[index].getName().toString(), logged, s, element -> {
            Context bound = tuple ? destructure(names, element, inner) : inner.cons(names[index], element);
            exists(e, last ? group + 1 : group, last ? 0 : index + 1, s, bound, rest);
        });
    }

    private static Context destructure(FormalParamNode[] names, Value element, Context c) {
        if (!(element.toTuple() instanceof TupleValue tuple) || tuple.elems.length != names.length) {
            throw new IllegalArgumentException(element + " is not a tuple of " + names.length + " values");
        }
        for (int i = 0; i < names.length; i++) {
            c = c.cons(names[i], tuple.elems[i]);
        }
        return c;
    }

    /** Returns the logged value that a quantified variable must match, or null. */
    private Json pinned(SemanticNode body, SymbolNode variable, Scope s, Pending rest) {
        boolean callsWithin = seeking() && !reaches(rest);
        List<Pins.Slot> slots = callsWithin && goal.arguments != null ? spec.pins.slots(body, variable, goal.action) : null;
        Json common = null;
        for (Pins.Slot slot : slots == null ? List.<Pins.Slot>of() : slots) {
            Json[] logged = slot.action().arrange(goal.arguments);
            if (logged != null && (logged[slot.index()] == null || common != null && common != logged[slot.index()])) {
                common = null;
                break;
            }
            common = logged == null ? common : logged[slot.index()];
        }
        SemanticNode target = common != null || from == null ? null : spec.pins.target(body, variable, callsWithin ? goal.action : "");
        return target == null ? common : loggedFor(tool.getPrimedVar(target, s.context(), false));
    }

    private Json loggedFor(SymbolNode variable) {
        return variable == null || goal.state == null ? null : goal.state[variable.getName().getVarLoc()];
    }

    /** Passes on the elements of the set `range`, a part of e, that match what is logged for the name. */
    private void choose(OpApplNode e, SemanticNode range, String name, Json logged, Scope s, Consumer<Value> chosen) {
        Value set = value(range, s.context());
        if (misses == null) {
            Selection.each(set, logged, chosen);
        } else {
            misses.choosing(e, range, new Mismatch("member", name, logged, set), s, !seeking(), chosen);
        }
    }

    private void forAll(OpApplNode e, Scope s, Pending rest) {
        List<Context> contexts = new ArrayList<>();
        IContextEnumerator values = from == null ? tool.contexts(e, s.context(), to, TLCState.Empty, EvalControl.Init)
                : tool.contexts(e, s.context(), from, to, EvalControl.Clear);
        for (Context c = values.nextElement(); c != null; c = values.nextElement()) {
            contexts.add(c);
        }
        for (Context c : contexts.reversed()) {
            rest = push(e.getArgs()[0], misses == null ? s.with(c) : s.bind(e.getBdedQuantSymbolLists(), c), rest);
        }
        proceed(rest);
    }

    private void assignment(OpApplNode e, Scope s, Pending rest) {
        ExprOrOpArgNode[] args = e.getArgs();
        SymbolNode variable = from == null ? spec.variableOf(args[0], s.context()) : tool.getPrimedVar(args[0], s.context(), false);
        if (variable == null || to.containsKey(variable.getName())) {
            guard(e, s, rest);
        } else if (opcode(e) == OPCODE_eq) {
            assign(e, variable, value(args[1], s.context()), s, () -> proceed(rest));
        } else {
            choose(e, args[1], variable.getName().toString(), loggedFor(variable), s, element -> assign(e, variable, element, s, () -> proceed(rest)));
        }
    }

    private void assign(OpApplNode e, SymbolNode variable, Value unsettled, Scope s, Runnable then) {
        Value value = Values.settle(unsettled, from == null ? null : (Value) from.lookup(variable.getName()));
        Json logged = loggedFor(variable);
        boolean agrees = logged == null || Matching.matches(logged, value);
        to.bind(variable.getName(), value);
        try {
            if (agrees) {
                then.run();
            } else if (misses != null) {
                misses.differing(e, s, Mismatch.between(variable.getName().toString(), logged, value), then);
            }
        } finally {
            to.unbind(variable.getName());
        }
    }

    private void unchanged(OpApplNode e, SemanticNode subject, Scope s, Pending rest) {
        List<Specification.Part> parts = new ArrayList<>();
        spec.addParts(subject, s.context(), parts);
        keep(e, parts, 0, s, rest);
    }

    private void keep(OpApplNode e, List<Specification.Part> parts, int i, Scope s, Pending rest) {
        if (i == parts.size()) {
            proceed(rest);
            return;
        }
        Specification.Part part = parts.get(i);
        if (part.variable() != null && !to.containsKey(part.variable().getName())) {
            assign(e, part.variable(), (Value) from.lookup(part.variable().getName()), s, () -> keep(e, parts, i + 1, s, rest));
        } else if (value(part.node(), part.context()).equals(tool.eval(part.node(), part.context(), to, null, EvalControl.Clear, CostModel.DO_NOT_RECORD))) {
            keep(e, parts, i + 1, s, rest);
        } else if (misses != null) {
            misses.guard(e, s, true, !seeking());
        }
    }
}
