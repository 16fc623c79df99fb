package purgelab;

import tla2sany.semantic.LevelConstants;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.EvalControl;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.TLCState;
import tlc2.tool.coverage.CostModel;
import tlc2.tool.impl.Tool;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.Value;

/** Calls TLC's evaluator on the states of a behaviour. */
final class Evaluator {
    /** The most evaluations for one formula. It stops a recursion whose guard has been ignored. */
    private static final int LIMIT = 500_000;

    private final Tool tool;
    private final Behaviour behaviour;
    private int evaluations;

    Evaluator(Tool tool, Behaviour behaviour) {
        this.tool = tool;
        this.behaviour = behaviour;
    }

    Value value(SemanticNode node, Scope s) {
        if (++evaluations > LIMIT) {
            throw new IllegalStateException("the formula has more than " + LIMIT + " conditions");
        }
        return tool.eval(node, s.context(), current(s), next(s), control(s), CostModel.DO_NOT_RECORD);
    }

    boolean holds(SemanticNode node, Scope s) {
        return ((BoolValue) value(node, s)).val;
    }

    /** Enumerates the values of a quantifier's variables. */
    IContextEnumerator contexts(OpApplNode quantifier, Scope s) {
        return tool.contexts(quantifier, s.context(), current(s), next(s), control(s));
    }

    boolean withoutPrimes(SemanticNode node, Scope s) {
        return tool.getLevelBound(node, s.context(), 0) < LevelConstants.ActionLevel;
    }

    private TLCState current(Scope s) {
        return behaviour.states().get(s.mode() == Scope.Mode.PRIMED ? behaviour.after(s.state()) : s.state());
    }

    private TLCState next(Scope s) {
        int i = behaviour.after(s.state());
        return s.mode() != Scope.Mode.STEP || i == Behaviour.FINITE ? TLCState.Empty : behaviour.states().get(i);
    }

    private static int control(Scope s) {
        return s.mode() == Scope.Mode.PRIMED ? EvalControl.setPrimed(EvalControl.Clear) : EvalControl.Clear;
    }
}
