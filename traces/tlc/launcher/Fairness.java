package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.Arrays;
import java.util.List;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.Action;
import tlc2.tool.StateVec;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;

/** Checks that a behaviour which ends in a loop satisfies the fairness conditions of the specification. */
record Fairness(Tool tool, Behaviour behaviour) {
    /** The result is also false if the specification has a temporal conjunct that is not made of WF and SF. */
    boolean holds() {
        return Arrays.stream(tool.getTemporals()).allMatch(conjunct -> holds(conjunct.pred, Scope.of(conjunct)));
    }

    private boolean holds(SemanticNode node, Scope s) {
        OpDefNode definition = called(tool, node, s);
        if (definition != null) {
            return holds(definition.getBody(), s.with(tool.getOpContext(definition, argumentsOf(node), s.context(), false)));
        }
        return switch (opcode(node)) {
            case OPCODE_cl, OPCODE_land -> Arrays.stream(argumentsOf(node)).allMatch(conjunct -> holds(conjunct, s));
            case OPCODE_bf -> new Evaluator(tool, behaviour).scopes((OpApplNode) node, s).stream()
                    .allMatch(inner -> holds(argumentsOf(node)[0], inner));
            case OPCODE_wf, OPCODE_sf -> fair(argumentsOf(node)[1], argumentsOf(node)[0], s, opcode(node) == OPCODE_sf);
            default -> false;
        };
    }

    private boolean fair(SemanticNode action, SemanticNode subscript, Scope s, boolean strong) {
        boolean everEnabled = false;
        boolean alwaysEnabled = true;
        for (int i = behaviour.loopStart(); i <= behaviour.last(); i++) {
            TLCState state = behaviour.states().get(i);
            if (takes(action, subscript, s, state, behaviour.states().get(behaviour.after(i)))) {
                return true;
            }
            boolean enabled = false;
            StateVec successors = tool.getNextStates(new Action(action, s.context()), state);
            for (int j = 0; j < successors.size(); j++) {
                enabled |= takes(action, subscript, s, state, successors.elementAt(j));
            }
            everEnabled |= enabled;
            alwaysEnabled &= enabled;
        }
        return strong ? !everEnabled : !alwaysEnabled;
    }

    private boolean takes(SemanticNode action, SemanticNode subscript, Scope s, TLCState from, TLCState to) {
        Evaluator step = new Evaluator(tool, new Behaviour(List.of(from, to), Behaviour.FINITE));
        return step.holds(action, s) && !step.value(subscript, s).equals(step.value(subscript, s.with(Scope.Mode.PRIMED)));
    }
}
