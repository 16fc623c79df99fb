package purgelab;

import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.BuiltInOPs;
import tlc2.tool.impl.Tool;

/** Takes the nodes of SANY's syntax tree apart. */
final class Nodes {
    /** Returns 0 for the call of a definition, and -1 for a node that applies no operator. */
    static int opcode(SemanticNode node) {
        return node instanceof OpApplNode e ? BuiltInOPs.getOpCode(e.getOperator().getName()) : -1;
    }

    static ExprOrOpArgNode[] argumentsOf(SemanticNode node) {
        return ((OpApplNode) node).getArgs();
    }

    /** Returns the definition that node calls, or null. */
    static OpDefNode called(Tool tool, SemanticNode node, Scope s) {
        return opcode(node) == 0 && tool.lookup(((OpApplNode) node).getOperator(), s.context(), false) instanceof OpDefNode d
                && d.getBody() != null ? d : null;
    }
}
