package purgelab;

import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.Action;
import tlc2.tool.BuiltInOPs;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;

/**
 * Finds the action of each step, and its arguments. TLC itself calls a step Next if its action stands under
 * a quantifier whose set depends on the state.
 */
final class StepNames {
    private final Tool tool;
    private final Evaluator evaluator;

    private StepNames(Tool tool, Behaviour behaviour) {
        this.tool = tool;
        this.evaluator = new Evaluator(tool, behaviour);
    }

    /** Returns an entry for each state after the first. It is empty if no named action leads to that state. */
    static List<Map<String, Object>> of(Tool tool, Behaviour behaviour) {
        Action next = tool.getNextStateSpec();
        List<Map<String, Object>> names = new ArrayList<>();
        for (int i = 0; i < behaviour.last(); i++) {
            Scope s = new Scope(next.con, List.of(), List.of(), i, Scope.Mode.STEP, null);
            Map<String, Object> name = new StepNames(tool, behaviour).find(next.pred, s, Map.of());
            names.add(name == null ? Map.of() : name);
        }
        return names;
    }

    /** Returns null if the step does not satisfy node. `enclosing` describes the definition that contains node. */
    private Map<String, Object> find(SemanticNode node, Scope s, Map<String, Object> enclosing) {
        Map<String, Object> found = null;
        if (opcode(node) == OPCODE_dl || opcode(node) == OPCODE_lor) {
            ExprOrOpArgNode[] disjuncts = ((OpApplNode) node).getArgs();
            for (int i = 0; found == null && i < disjuncts.length; i++) {
                found = find(disjuncts[i], s, enclosing);
            }
        } else if (opcode(node) == OPCODE_be) {
            IContextEnumerator values = evaluator.contexts((OpApplNode) node, s);
            for (Context c = values.nextElement(); found == null && c != null; c = values.nextElement()) {
                found = find(((OpApplNode) node).getArgs()[0], s.with(c), enclosing);
            }
        } else if (!evaluator.holds(node, s)) {
            return null;
        } else if (opcode(node) == 0 && tool.lookup(((OpApplNode) node).getOperator(), s.context(), false) instanceof OpDefNode d) {
            OpApplNode call = (OpApplNode) node;
            found = describe(call, d, s);
            if (List.of(OPCODE_dl, OPCODE_lor, OPCODE_be).contains(opcode(d.getBody()))) {
                found = find(d.getBody(), s.with(tool.getOpContext(d, call.getArgs(), s.context(), false)), found);
            }
        } else {
            found = enclosing;
        }
        return found;
    }

    /** Returns 0 for the call of a definition, and -1 for a node that applies no operator. */
    private static int opcode(SemanticNode node) {
        return node instanceof OpApplNode e ? BuiltInOPs.getOpCode(e.getOperator().getName()) : -1;
    }

    private Map<String, Object> describe(OpApplNode call, OpDefNode definition, Scope s) {
        List<Object> arguments = new ArrayList<>();
        for (int i = 0; i < call.getArgs().length; i++) {
            if (definition.getParams()[i].getArity() == 0) {
                arguments.add(Condition.named(definition.getParams()[i], evaluator.value(call.getArgs()[i], s)));
            }
        }
        return Map.of("Action", call.getOperator().getName().toString(),
                "Module", call.getOperator().getLocation().source(), "Arguments", arguments);
    }
}
