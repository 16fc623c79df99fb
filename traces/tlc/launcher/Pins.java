package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import tla2sany.semantic.ASTConstants;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tla2sany.semantic.SymbolNode;

/**
 * Finds the place in an event that gives the value of a quantified variable, so that its set need not be enumerated.
 * For an event of Probe, the o of \E o \in 1..MaxEnd : Probe(g, o) is the second argument.
 */
final class Pins {
    /** A parameter of an action. */
    record Slot(ActionTable.Entry action, int index) {}

    private final ActionTable table;
    private final Map<String, Map<SymbolNode, Optional<List<Slot>>>> slots = new HashMap<>();
    private final Map<String, Map<SymbolNode, Optional<SemanticNode>>> targets = new HashMap<>();

    Pins(ActionTable table) {
        this.table = table;
    }

    /** Returns a parameter that receives the variable for each call of the action in body, or null if a call has none. */
    List<Slot> slots(SemanticNode body, SymbolNode variable, String action) {
        return slots.computeIfAbsent(action, _ -> new HashMap<>()).computeIfAbsent(variable, _ -> {
            List<Slot> found = new ArrayList<>();
            return !table.isPassed(action) && findSlots(body, Set.of(variable), action, found) ? Optional.of(found) : Optional.empty();
        }).orElse(null);
    }

    private boolean findSlots(SemanticNode node, Set<SymbolNode> aliases, String action, List<Slot> found) {
        if (!table.reaches(node, action)) {
            return true;
        } else if (opcode(node) != 0) {
            return subformulas(node).stream().allMatch(part -> findSlots(part, aliases, action, found));
        }
        OpApplNode call = (OpApplNode) node;
        OpDefNode definition = table.definitionOf(call.getOperator());
        if (definition == null || definition.getInRecursive()) {
            return false;
        }
        ActionTable.Entry entry = table.entryOf(call.getOperator(), definition);
        if (entry != null && entry.names().contains(action)) {
            int index = 0;
            while (index < call.getArgs().length && !isAlias(call.getArgs()[index], aliases)) {
                index++;
            }
            if (index == call.getArgs().length) {
                return false;
            }
            found.add(new Slot(entry, index));
        }
        return findSlots(definition.getBody(), aliasesWithin(call, definition, aliases), action, found);
    }

    /**
     * Returns an x' such that every step of body has the conjunct x' = variable, or null. Unless action is "", only
     * the steps count in which body calls that action.
     */
    SemanticNode target(SemanticNode body, SymbolNode variable, String action) {
        return targets.computeIfAbsent(action, _ -> new HashMap<>())
                .computeIfAbsent(variable, _ -> Optional.ofNullable(findTarget(body, Set.of(variable), action))).orElse(null);
    }

    private SemanticNode findTarget(SemanticNode node, Set<SymbolNode> aliases, String action) {
        if (opcode(node) == OPCODE_eq) {
            SemanticNode left = argumentsOf(node)[0];
            boolean primedVariable = opcode(left) == OPCODE_prime && argumentsOf(left)[0] instanceof OpApplNode x
                    && x.getOperator().getKind() == ASTConstants.VariableDeclKind;
            return primedVariable && isAlias(argumentsOf(node)[1], aliases) ? left : null;
        } else if (opcode(node) == 0) {
            OpApplNode call = (OpApplNode) node;
            OpDefNode definition = table.definitionOf(call.getOperator());
            if (definition == null || definition.getInRecursive()) {
                return null;
            }
            ActionTable.Entry entry = table.entryOf(call.getOperator(), definition);
            boolean arrived = entry != null && entry.names().contains(action) || table.isPassed(action);
            return findTarget(definition.getBody(), aliasesWithin(call, definition, aliases), arrived ? "" : action);
        } else if (node instanceof SubstInNode) {
            return null; // its variables stand for others
        }
        List<SemanticNode> parts = subformulas(node);
        List<SemanticNode> routes = parts.stream().filter(part -> table.reaches(part, action)).toList();
        boolean certain = isConjunction(node) || opcode(node) == OPCODE_be || !(node instanceof OpApplNode);
        for (SemanticNode part : parts) {
            boolean onlyRoute = routes.size() == 1 && routes.get(0) == part;
            SemanticNode found = certain || onlyRoute ? findTarget(part, aliases, onlyRoute ? action : "") : null;
            if (found != null) {
                return found;
            }
        }
        return null;
    }

    private static boolean isAlias(SemanticNode node, Set<SymbolNode> aliases) {
        return node instanceof OpApplNode e && aliases.contains(e.getOperator());
    }

    private static Set<SymbolNode> aliasesWithin(OpApplNode call, OpDefNode definition, Set<SymbolNode> aliases) {
        Set<SymbolNode> inner = new HashSet<>(aliases);
        for (int i = 0; i < call.getArgs().length; i++) {
            if (isAlias(call.getArgs()[i], aliases)) {
                inner.add(definition.getParams()[i]);
            } else {
                inner.remove(definition.getParams()[i]);
            }
        }
        return inner;
    }
}
