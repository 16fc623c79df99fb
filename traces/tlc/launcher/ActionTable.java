package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.OPCODE_be;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tla2sany.semantic.LevelConstants;
import tla2sany.semantic.LevelNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpArgNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.Subst;
import tla2sany.semantic.SubstInNode;
import tla2sany.semantic.SymbolNode;
import tlc2.tool.Action;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;

/** The definitions with primes that the next-state relation uses. An event may name any of them. */
final class ActionTable {
    /**
     * @param symbol what the specification calls
     * @param definition what that stands for, which differs if the configuration overrides it
     * @param names those of both, with and without their instances
     */
    record Entry(SymbolNode symbol, OpDefNode definition, Set<String> names) {
        String name() {
            return symbol.getName().toString();
        }

        /** Returns the names of the parameters, as the specification declares them. */
        List<String> parameters() {
            return parametersOf(symbol instanceof OpDefNode declared ? declared : definition);
        }

        /** Returns the logged value of each parameter or null, or null for the whole if the arguments are not this action's. */
        Json[] arrange(Json arguments) {
            Json[] logged = new Json[definition.getArity()];
            if (arguments instanceof Json.Array array) {
                return array.items().length > logged.length ? null : Arrays.copyOf(array.items(), logged.length);
            } else if (arguments instanceof Json.Members object) {
                for (int i = 0; i < object.keys().length; i++) {
                    int at = indexOf(object.keys()[i].text());
                    if (at < 0) {
                        return null;
                    }
                    logged[at] = object.values()[i];
                }
            }
            return logged;
        }

        int indexOf(String parameter) {
            int at = symbol instanceof OpDefNode declared ? indexIn(declared, parameter) : -1;
            return at >= 0 ? at : indexIn(definition, parameter);
        }

        private static int indexIn(OpDefNode definition, String parameter) {
            for (int i = definition.getParams().length - 1; i >= 0; i--) { // those of an instance come first
                if (definition.getParams()[i].getName().toString().equals(parameter)) {
                    return i;
                }
            }
            return -1;
        }

        private static List<String> parametersOf(OpDefNode definition) {
            return Arrays.stream(definition.getParams()).map(p -> p.getName().toString()).toList();
        }
    }

    /** Stands in a result of below for whatever a parameter may hold. */
    private static final String PARAMETER = "(parameter)";
    /** Stands in a result of alternatives for one without a name. */
    private static final String UNNAMED = "";

    private final Tool tool;
    private final Map<SymbolNode, Entry> entries = new IdentityHashMap<>();
    private final Map<String, List<Entry>> byName = new LinkedHashMap<>();
    private final Map<String, Boolean> withinInstances = new HashMap<>();
    private final Map<String, Integer> ids = new HashMap<>();
    private final Map<SemanticNode, Set<String>> below = new IdentityHashMap<>();
    /** The actions that are arguments of other operators. */
    private final Set<String> passed = new HashSet<>();

    /** The entry of a next-state relation that the configuration names with NEXT, and that is therefore never called; or null. */
    final Entry root;
    /** The alternatives of the next-state relation, without the definitions that only group them or that they share. */
    final List<String> listed;

    ActionTable(Tool tool) {
        this.tool = tool;
        Action next = tool.getNextStateSpec();
        OpDefNode named = tool.getModelConfig().getNext().isEmpty() ? null : tool.getRootModule().getOpDef(tool.getModelConfig().getNext());
        root = named == null || definitionOf(named) == null ? null : register(named, definitionOf(named));
        collect(next.pred, new HashSet<>(), new HashSet<>(), false);
        Set<String> names = alternatives(next.pred, root == null ? 0 : 1);
        if (names.remove(UNNAMED) && root != null) {
            names.add(root.name());
        }
        listed = List.copyOf(names);
    }

    Set<String> names() {
        return byName.keySet();
    }

    /** Returns the actions of a name, in whichever instance. */
    List<Entry> named(String name) {
        return byName.getOrDefault(bareName(name), List.of());
    }

    /** Reports whether an event may have the name. The relation In!Next \/ Out!Next has the actions In!Send and Send. */
    boolean has(String name) {
        return byName.containsKey(name) || withinInstances.computeIfAbsent(name, _ -> tool.getRootModule().getOpDef(name) != null
                && entries.values().stream().anyMatch(e -> !instanceOf(e.name()).isEmpty() && name.startsWith(instanceOf(e.name()))
                        && reaches(e.definition.getBody(), bareName(name))));
    }

    static String bareName(String name) {
        return name.substring(name.lastIndexOf('!') + 1);
    }

    /** Returns "In!" for In!Send, and "" for Send. */
    static String instanceOf(String name) {
        return name.substring(0, name.lastIndexOf('!') + 1);
    }

    /** Numbers the actions, by their names with all instances. */
    int idOf(String name) {
        return ids.computeIfAbsent(name, _ -> ids.size());
    }

    /** Returns null if the operator, which stands for the definition, is no action. */
    Entry entryOf(SymbolNode operator, OpDefNode definition) {
        Entry entry = entries.get(operator);
        return entry != null && entry.definition == definition ? entry : operator instanceof OpDefNode ? null : entries.get(definition);
    }

    /** Reports whether a step that satisfies a formula can come from a call of the named action within that formula. */
    boolean reaches(SemanticNode formula, String name) {
        Set<String> names = below(formula);
        return names.contains(name) || passed.contains(name) && names.contains(PARAMETER);
    }

    boolean callsAction(SemanticNode formula) {
        Set<String> names = below(formula);
        return names.size() > (names.contains(PARAMETER) ? 1 : 0);
    }

    boolean isPassed(String name) {
        return passed.contains(name);
    }

    /** Returns the definition that an operator stands for wherever it is used, or null. */
    OpDefNode definitionOf(SymbolNode operator) {
        return tool.lookup(operator, Context.Empty, false) instanceof OpDefNode d && d.getBody() != null ? d : null;
    }

    private Set<String> below(SemanticNode formula) {
        Set<String> names = below.get(formula);
        if (names == null) {
            names = new HashSet<>();
            collect(formula, names, new HashSet<>(), false);
            below.put(formula, names);
        }
        return names;
    }

    private void collect(SemanticNode node, Set<String> names, Set<List<Object>> visited, boolean argument) {
        for (SemanticNode part : subformulas(node)) {
            collect(part, names, visited, argument);
        }
        if (node instanceof SubstInNode instance) {
            for (Subst subst : instance.getSubsts()) {
                collect(subst.getExpr(), names, visited, true);
            }
        }
        SymbolNode operator = node instanceof OpArgNode op ? op.getOp() : opcode(node) == 0 ? ((OpApplNode) node).getOperator() : null;
        if (operator == null) {
            return;
        }
        OpDefNode definition = definitionOf(operator);
        if (definition == null && operator instanceof OpDefNode) {
            return; // TLC computes its value
        }
        for (SemanticNode arg : node instanceof OpApplNode call ? call.getArgs() : new SemanticNode[0]) {
            collect(arg, names, visited, true);
        }
        if (definition == null) {
            names.add(PARAMETER);
            return;
        }
        if ((hasPrimes(definition) || !argument && hasPrimes(node)) && !definition.getName().toString().equals("LAMBDA")) {
            Set<String> own = register(operator, definition).names;
            names.addAll(own);
            if (argument) {
                passed.addAll(own);
            }
        }
        if (visited.add(List.of(definition, argument))) {
            collect(definition.getBody(), names, visited, argument);
        }
    }

    private static boolean hasPrimes(SemanticNode node) {
        return ((LevelNode) node).getLevel() >= LevelConstants.ActionLevel;
    }

    private Entry register(SymbolNode operator, OpDefNode definition) {
        if (!entries.containsKey(operator)) {
            Set<String> names = new LinkedHashSet<>();
            for (String name : List.of(operator.getName().toString(), definition.getName().toString())) {
                names.add(name);
                names.add(bareName(name));
            }
            Entry entry = new Entry(operator, definition, names);
            entries.put(operator, entry);
            for (String name : names) {
                byName.computeIfAbsent(name, _ -> new ArrayList<>()).add(entry);
            }
        }
        return entries.get(operator);
    }

    /** Returns the names of the alternatives of a formula that lies within so many definitions. */
    private Set<String> alternatives(SemanticNode node, int depth) {
        Set<String> names = new LinkedHashSet<>();
        if (opcode(node) == 0) {
            return alternativesOfCall((OpApplNode) node, depth);
        }
        List<SemanticNode> parts = subformulas(node).stream().filter(this::isAction).toList();
        if (isConjunction(node) && parts.size() > 1) {
            return alternativesOfConjuncts(parts, depth);
        }
        for (SemanticNode part : parts) {
            names.addAll(alternatives(part, depth));
        }
        if (parts.isEmpty()) {
            names.add(UNNAMED);
        }
        return names;
    }

    private boolean isAction(SemanticNode node) {
        return !(node instanceof OpApplNode) || hasPrimes(node) || callsAction(node);
    }

    /** A definition that chooses among named actions stands for those, and for itself only if a further choice has no name. */
    private Set<String> alternativesOfCall(OpApplNode call, int depth) {
        Entry entry = entries.get(call.getOperator());
        OpDefNode definition = definitionOf(call.getOperator());
        Set<String> names = new LinkedHashSet<>();
        if (definition != null && !definition.getInRecursive()) {
            String instance = instanceOf(definition.getName().toString());
            alternatives(definition.getBody(), depth + 1).forEach(name -> names.add(name.equals(UNNAMED) ? name : instance + name));
        }
        boolean wraps = false;
        for (SemanticNode arg : call.getArgs()) {
            if (callsAction(arg)) {
                names.addAll(alternatives(arg, depth));
                wraps = true;
            }
        }
        if (wraps && names.size() > 1) {
            names.remove(UNNAMED);
        } else if (names.size() == 1 && !names.contains(UNNAMED) && call.getArgs().length == 0 && opcode(definition.getBody()) == OPCODE_be) {
            return names; // as for Crash == \E i \in Server : Restart(i)
        } else if (entry != null && names.size() < 2 && depth > 0) {
            return new LinkedHashSet<>(List.of(entry.name()));
        } else if (names.remove(UNNAMED) || names.isEmpty()) {
            names.add(entry == null ? UNNAMED : entry.name());
        }
        return names;
    }

    /** Beside other effects, a call is a shared part such as Send(m), unless it chooses or stands in the relation itself. */
    private Set<String> alternativesOfConjuncts(List<SemanticNode> conjuncts, int depth) {
        Set<String> best = new LinkedHashSet<>(List.of(UNNAMED));
        for (SemanticNode conjunct : conjuncts) {
            Set<String> names = alternatives(conjunct, depth);
            boolean named = !names.contains(UNNAMED);
            if (names.size() > 1 && (named || depth <= 1)) {
                return names;
            } else if (named && depth <= 1 && best.contains(UNNAMED)) {
                best = names;
            }
        }
        return best;
    }
}
