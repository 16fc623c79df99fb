package purgelab;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.Set;
import tla2sany.semantic.ASTConstants;
import tla2sany.semantic.NumeralNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpArgNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.StringNode;
import tla2sany.semantic.Subst;
import tla2sany.semantic.SubstInNode;
import tla2sany.semantic.SymbolNode;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.LazyValue;

/** Collects what expressions mention, directly or through definitions. */
final class Vocabulary {
    private static final Set<String> RANDOM = Set.of("RandomElement", "RandomSubset", "RandomSetOfSubsets", "RandomSubsetSet");

    /** String literals and the fields of records. */
    final Set<String> strings = new LinkedHashSet<>();
    /** Declared constants, definitions that the configuration overrides, and definitions that are just a number. */
    final Set<SymbolNode> constants = new LinkedHashSet<>();
    final Set<String> variables = new LinkedHashSet<>();
    /** An operator that draws random values, or null. */
    String random;

    private final Tool tool;
    private final Set<Object> visited = Collections.newSetFromMap(new IdentityHashMap<>());

    Vocabulary(Tool tool) {
        this.tool = tool;
    }

    Vocabulary add(SemanticNode node, Context c) {
        if (node == null || !visited.add(node)) {
            return this;
        } else if (node instanceof StringNode literal) {
            strings.add(literal.getRep().toString());
        } else if (node instanceof SubstInNode instance) {
            for (Subst subst : instance.getSubsts()) {
                add(subst.getExpr(), c);
            }
            return add(instance.getBody(), c);
        } else if (node instanceof OpArgNode operator) {
            addOperator(operator.getOp(), c);
        } else if (node instanceof OpApplNode e) {
            addOperator(e.getOperator(), c);
        }
        for (SemanticNode child : node.getChildren() == null ? new SemanticNode[0] : node.getChildren()) {
            add(child, c);
        }
        return this;
    }

    private void addOperator(SymbolNode operator, Context c) {
        String name = operator.getName().toString();
        Object meaning = tool.lookup(operator, c, false);
        if (meaning instanceof LazyValue argument) {
            add(argument.expr, argument.con);
            return;
        }
        if (operator.getKind() == ASTConstants.VariableDeclKind) {
            variables.add(name);
        }
        if (RANDOM.contains(name) && !(meaning instanceof OpDefNode)) {
            random = name;
        }
        String override = tool.getModelConfig().getOverrides().get(name);
        SemanticNode body = operator instanceof OpDefNode definition ? definition.getBody() : null;
        if (operator.getArity() == 0 && (operator.getKind() == ASTConstants.ConstantDeclKind || override != null || body instanceof NumeralNode)) {
            constants.add(operator);
        }
        // TLC replaces a constant definition with its value, so this follows the text.
        OpDefNode replacement = meaning instanceof OpDefNode d ? d : override == null ? null : tool.getRootModule().getOpDef(override);
        add(replacement == null ? body : replacement.getBody(), c);
    }
}
