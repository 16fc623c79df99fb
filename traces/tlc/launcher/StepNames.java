package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tlc2.tool.Action;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.RecordValue;
import util.UniqueString;

/**
 * Finds the action of each step, and its arguments. TLC itself calls a step Next if its action stands under
 * a quantifier whose set depends on the state, or in a conjunction such as Next /\ UNCHANGED x.
 */
final class StepNames {
    private static final Map<String, Object> UNNAMED = Map.of();

    private final Tool tool;
    private final Evaluator evaluator;

    /** The record in the variable "last" after the step, or "". */
    private final String label;

    private StepNames(Tool tool, Behaviour behaviour, String label) {
        this.tool = tool;
        this.evaluator = new Evaluator(tool, behaviour);
        this.label = label;
    }

    /**
     * Returns an entry for each state after the first. It is empty if no named action leads to that state, or if the
     * action has recorded itself in the variable "last".
     */
    static List<Map<String, Object>> of(Tool tool, Behaviour behaviour) {
        Action next = tool.getNextStateSpec();
        List<Map<String, Object>> names = new ArrayList<>();
        for (int i = 0; i < behaviour.last(); i++) {
            String label = labelOf(behaviour.states().get(i + 1));
            Map<String, Object> name = null;
            if (label.isEmpty() || label.equals(labelOf(behaviour.states().get(i)))) {
                Scope s = Scope.of(next).at(i);
                name = new StepNames(tool, behaviour, label).find(next.pred, s, UNNAMED, true);
            }
            names.add(name == null ? UNNAMED : name);
        }
        return names;
    }

    private static String labelOf(TLCState state) {
        UniqueString last = UniqueString.uniqueStringOf("last");
        return state.containsKey(last) && state.lookup(last) instanceof RecordValue record ? record.normalize().toString() : "";
    }

    /**
     * Returns null if the step does not satisfy node. `enclosing` describes the definition that contains node.
     * `alternative` says that node is one of several actions, and not the body of that definition.
     */
    private Map<String, Object> find(SemanticNode node, Scope s, Map<String, Object> enclosing, boolean alternative) {
        if (node instanceof SubstInNode instance) {
            return find(instance.getBody(), evaluator.substitute(instance, s), enclosing, alternative);
        }
        Map<String, Object> found = null;
        if (isDisjunction(node)) {
            ExprOrOpArgNode[] disjuncts = argumentsOf(node);
            for (int i = 0; found == null && i < disjuncts.length; i++) {
                found = find(disjuncts[i], s, enclosing, true);
            }
        } else if (opcode(node) == OPCODE_be) {
            IContextEnumerator values = evaluator.contexts((OpApplNode) node, s);
            for (Context c = values.nextElement(); found == null && c != null; c = values.nextElement()) {
                found = find(argumentsOf(node)[0], s.with(c), enclosing, alternative);
            }
        } else if (called(tool, node, s) != null && choiceAmong(argumentsOf(node), s) != null) {
            // The operator takes the next-state action as an argument. It may draw random values, so it is not evaluated.
            found = find(choiceAmong(argumentsOf(node), s), s, enclosing, true);
        } else if (evaluator.holds(node, s)) {
            found = inside(node, s, enclosing, alternative);
        }
        return found;
    }

    /** Names the action within a conjunction or a call that the step satisfies. */
    private Map<String, Object> inside(SemanticNode node, Scope s, Map<String, Object> enclosing, boolean alternative) {
        OpDefNode definition = called(tool, node, s);
        if (definition != null) {
            if (label.contains("\"" + definition.getName() + "\"")) {
                return UNNAMED;
            }
            Map<String, Object> own = describe((OpApplNode) node, definition, s);
            Scope inner = s.with(tool.getOpContext(definition, argumentsOf(node), s.context(), false));
            boolean delegates = opcode(definition.getBody()) == OPCODE_be || chooses(definition.getBody(), inner);
            return delegates ? find(definition.getBody(), inner, own, false) : own;
        } else if (!isConjunction(node)) {
            return enclosing;
        }
        SemanticNode action = choiceAmong(argumentsOf(node), s);
        for (SemanticNode conjunct : argumentsOf(node)) {
            boolean named = called(tool, conjunct, s) != null || isConjunction(conjunct);
            if (action == null && alternative && named && !evaluator.withoutPrimes(conjunct, s)) {
                action = conjunct;
            }
        }
        return action == null ? enclosing : find(action, s, enclosing, alternative);
    }

    /** Reports whether node is a disjunction of actions, perhaps behind names, quantifiers and further conjuncts. */
    private boolean chooses(SemanticNode node, Scope s) {
        OpDefNode definition = called(tool, node, s);
        if (node instanceof SubstInNode instance) {
            return chooses(instance.getBody(), evaluator.substitute(instance, s));
        } else if (evaluator.withoutPrimes(node, s)) {
            return false;
        } else if (definition != null) {
            return !definition.getInRecursive() && chooses(definition.getBody(), s);
        }
        return isDisjunction(node) || (opcode(node) == OPCODE_be || isConjunction(node)) && choiceAmong(argumentsOf(node), s) != null;
    }

    private SemanticNode choiceAmong(SemanticNode[] nodes, Scope s) {
        for (SemanticNode node : nodes) {
            if (node instanceof OpApplNode && chooses(node, s)) {
                return node;
            }
        }
        return null;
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
