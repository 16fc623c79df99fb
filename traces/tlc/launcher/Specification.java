package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import tla2sany.semantic.ASTConstants;
import tla2sany.semantic.LevelConstants;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDeclNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tla2sany.semantic.SymbolNode;
import tlc2.tool.Action;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.LazyValue;

/** The module and the configuration against which traces are validated. Constraints, views and symmetries play no part. */
final class Specification {
    /** An invariant, or a part of a PROPERTY that one state or one step can violate. */
    record Check(String name, Action formula, boolean onStep) {}

    /** A component of an expression under UNCHANGED. The variable is null if it is none. */
    record Part(SemanticNode node, Context context, SymbolNode variable) {}

    final Tool tool;
    final ActionTable actions;
    final Pins pins;
    /** The conjuncts of the initial predicate. */
    final List<Action> initial = new ArrayList<>();
    /** The index of each variable in a state. */
    final Map<String, Integer> variables = new HashMap<>();

    final List<Check> invariants = new ArrayList<>();
    /** What the temporal properties require of the initial state, and of each step. */
    final List<Check> initialChecks = new ArrayList<>();
    final List<Check> stepChecks = new ArrayList<>();

    private final Map<OpApplNode, SymbolNode[]> parameters = new IdentityHashMap<>();

    Specification(Tool tool) {
        this.tool = tool;
        actions = new ActionTable(tool);
        pins = new Pins(actions);
        for (int i = 0; i < tool.getInitStateSpec().size(); i++) {
            initial.add(tool.getInitStateSpec().elementAt(i));
        }
        for (OpDeclNode variable : tool.getSpecProcessor().getVariablesNodes()) {
            variables.put(variable.getName().toString(), variable.getName().getVarLoc());
        }
        addChecks(invariants, tool.getInvNames(), tool.getInvariants(), false);
        addChecks(initialChecks, tool.getImpliedInitNames(), tool.getImpliedInits(), false);
        addChecks(stepChecks, tool.getImpliedActNames(), tool.getImpliedActions(), true);
    }

    private static void addChecks(List<Check> list, String[] names, Action[] formulas, boolean onStep) {
        for (int i = 0; i < formulas.length; i++) {
            list.add(new Check(names[i], formulas[i], onStep));
        }
    }

    /** Returns what the initial predicate and the next-state relation mention. */
    Vocabulary vocabulary() {
        Vocabulary words = new Vocabulary(tool);
        initial.forEach(conjunct -> words.add(conjunct.pred, conjunct.con));
        return words.add(tool.getNextStateSpec().pred, tool.getNextStateSpec().con);
    }

    /** Reports whether a formula can give no variable a value: it has no primes, or in an initial predicate no variables. */
    boolean onlyTests(OpApplNode e, Context c, boolean initial) {
        int assigning = initial ? LevelConstants.VariableLevel : LevelConstants.ActionLevel;
        // The level of a formula does not count what the configuration overrides.
        if (e.getLevel() >= assigning || (initial ? opcode(e) == 0 || !subformulas(e).isEmpty() : actions.callsAction(e))) {
            return false;
        }
        SymbolNode[] used = parameters.get(e);
        if (used == null) {
            used = e.getAllParams().toArray(new SymbolNode[0]);
            parameters.put(e, used);
        }
        for (SymbolNode parameter : used) {
            Object meaning = c.lookup(parameter);
            if (meaning instanceof OpDefNode) {
                return false;
            } else if (meaning instanceof LazyValue argument && argument.expr instanceof OpApplNode inner && !onlyTests(inner, argument.con, initial)) {
                return false;
            }
        }
        return true;
    }

    /** Returns the variable of the state that an expression stands for, or null. */
    SymbolNode variableOf(SemanticNode node, Context c) {
        List<Part> parts = new ArrayList<>();
        addParts(node, c, parts, false);
        return parts.get(0).variable;
    }

    /** Takes nested tuples apart, through definitions and instances. */
    void addParts(SemanticNode node, Context c, List<Part> parts) {
        addParts(node, c, parts, true);
    }

    private void addParts(SemanticNode node, Context c, List<Part> parts, boolean splitTuples) {
        SymbolNode operator = opcode(node) == 0 ? ((OpApplNode) node).getOperator() : null;
        Object meaning = operator == null ? null : tool.lookup(operator, c, false);
        if (node instanceof SubstInNode instance) {
            addParts(instance.getBody(), substitute(tool, instance, c), parts, splitTuples);
        } else if (splitTuples && opcode(node) == OPCODE_tup) {
            for (SemanticNode item : argumentsOf(node)) {
                addParts(item, c, parts, true);
            }
        } else if (meaning instanceof LazyValue argument) {
            addParts(argument.expr, argument.con, parts, splitTuples);
        } else if (meaning instanceof OpDefNode definition && definition.getBody() != null && !definition.getInRecursive()) {
            addParts(definition.getBody(), tool.getOpContext(definition, argumentsOf(node), c, false), parts, splitTuples);
        } else {
            parts.add(new Part(node, c, operator != null && operator.getKind() == ASTConstants.VariableDeclKind ? operator : null));
        }
    }
}
