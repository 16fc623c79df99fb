package purgelab;

import java.util.ArrayList;
import java.util.List;
import tla2sany.semantic.FormalParamNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.Action;
import tlc2.util.Context;

/**
 * The place at which an expression is evaluated.
 *
 * @param context TLC's values of the names in scope
 * @param path the definitions that were entered, outermost first
 * @param bound the values of the quantified variables on that path
 * @param state the index of the current state in the behaviour
 * @param mode how primes are treated
 * @param awaited the innermost enclosing formula that must eventually hold, or null
 */
record Scope(Context context, List<OpDefNode> path, List<Bound> bound, int state, Mode mode, Awaited awaited) {
    record Bound(FormalParamNode name, Object value) {}

    /** A formula that must hold in some state from the index since on. */
    record Awaited(SemanticNode formula, int since) {}

    enum Mode {
        /** A prime refers to the next state of the behaviour. */
        STEP,
        /** The expression stands under a prime. */
        PRIMED,
        /** The expression stands under ENABLED, so only its guards have a value. */
        GUARDS,
    }

    /** Returns the scope of a formula of the specification, in the first state. */
    static Scope of(Action formula) {
        return new Scope(formula.con, List.of(), List.of(), 0, Mode.STEP, null);
    }

    /** Returns the instances on the path, such as "Net!In!", or "". */
    String instances() {
        String names = "";
        for (OpDefNode definition : path) {
            names += ActionTable.instanceOf(definition.getName().toString());
        }
        return names;
    }

    Scope with(Context inner) {
        return new Scope(inner, path, bound, state, mode, awaited);
    }

    Scope with(Mode inner) {
        return new Scope(context, path, bound, state, inner, awaited);
    }

    Scope at(int index) {
        return new Scope(context, path, bound, index, mode, awaited);
    }

    Scope awaiting(SemanticNode formula, int since) {
        return new Scope(context, path, bound, state, mode, new Awaited(formula, since));
    }

    Scope enter(OpDefNode definition, Context inner) {
        List<OpDefNode> longer = new ArrayList<>(path);
        longer.add(definition);
        return new Scope(inner, longer, bound, state, mode, awaited);
    }

    Scope bind(FormalParamNode[][] names, Context inner) {
        List<Bound> longer = new ArrayList<>(bound);
        for (FormalParamNode[] group : names) {
            for (FormalParamNode name : group) {
                longer.add(new Bound(name, inner.lookup(name)));
            }
        }
        return new Scope(inner, path, longer, state, mode, awaited);
    }
}
