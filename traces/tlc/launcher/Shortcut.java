package purgelab;

import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.OpDeclNode;
import tlc2.overrides.Evaluation;
import tlc2.tool.Action;
import tlc2.tool.StateVec;
import tlc2.tool.TLCState;
import tlc2.tool.coverage.CostModel;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.Value;

/** Implements the operator of spec/trace/TraceShortcut.tla. */
public final class Shortcut {
    /** Returning to TLC after this many steps lets it report progress, and detect a cycle. */
    private static final int MAX_STEPS = 4096;

    @Evaluation(module = "TraceShortcut", definition = "Shortcut", minLevel = 2, warn = false)
    public static Value follow(Tool tool, ExprOrOpArgNode[] args, Context context, TLCState from, TLCState to, int control, CostModel costs) {
        Action next = new Action(args[0], context);
        TLCState reached = from;
        for (int step = 0; step < MAX_STEPS; step++) {
            StateVec successors = tool.getNextStates(next, reached);
            if (successors.size() != 1 || !successors.first().allAssigned()) {
                break;
            }
            reached = successors.first();
        }
        if (reached == from) {
            return BoolValue.ValFalse;
        }
        for (OpDeclNode variable : reached.getVars()) {
            to.bind(variable.getName(), reached.lookup(variable.getName()));
        }
        return BoolValue.ValTrue;
    }
}
