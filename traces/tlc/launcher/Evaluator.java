package purgelab;

import java.util.ArrayList;
import java.util.List;
import tla2sany.semantic.FormalParamNode;
import tla2sany.semantic.LevelConstants;
import tla2sany.semantic.LevelNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tlc2.TLCGlobals;
import tlc2.tool.EvalControl;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.Simulator;
import tlc2.tool.TLCState;
import tlc2.tool.coverage.CostModel;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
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

    /** Returns TLC's evaluator for the current run, or null while TLC is still reading the model. */
    static Tool runningTool() {
        if (TLCGlobals.simulator == null) {
            return TLCGlobals.mainChecker == null ? null : (Tool) TLCGlobals.mainChecker.tool;
        }
        try {
            return (Tool) StaticState.field(Simulator.class, "tool").get(TLCGlobals.simulator);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("this build of TLC is not supported", e);
        }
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

    /** Returns the scope of a quantifier's body for each value of its variables. */
    List<Scope> scopes(OpApplNode quantifier, Scope s) {
        List<Scope> list = new ArrayList<>();
        IContextEnumerator values = contexts(quantifier, s);
        for (Context c = values.nextElement(); c != null; c = values.nextElement()) {
            list.add(s.with(c));
        }
        return list;
    }

    boolean withoutPrimes(SemanticNode node, Scope s) {
        return tool.getLevelBound(node, s.context(), 0) < LevelConstants.ActionLevel;
    }

    /** Reports whether an expression has the same value in every state, and for all values of the names in scope. */
    boolean constant(SemanticNode node, Scope s) {
        return node instanceof LevelNode e && e.getLevel() == LevelConstants.ConstantLevel
                && e.getAllParams().stream().noneMatch(FormalParamNode.class::isInstance)
                && tool.getLevelBound(node, s.context(), 0) == LevelConstants.ConstantLevel;
    }

    /** Returns the scope of the body of an instance's operator. */
    Scope substitute(SubstInNode instance, Scope s) {
        return s.with(Nodes.substitute(tool, instance, s.context()));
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
