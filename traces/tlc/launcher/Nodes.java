package purgelab;

import static tlc2.tool.ToolGlobals.*;

import java.util.Arrays;
import java.util.List;
import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.LabelNode;
import tla2sany.semantic.LetInNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.Subst;
import tla2sany.semantic.SubstInNode;
import tlc2.tool.BuiltInOPs;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;

/** Takes the nodes of SANY's syntax tree apart. */
final class Nodes {
    /** Returns 0 for the call of a definition, and -1 for a node that applies no operator. */
    static int opcode(SemanticNode node) {
        return node instanceof OpApplNode e ? BuiltInOPs.getOpCode(e.getOperator().getName()) : -1;
    }

    static ExprOrOpArgNode[] argumentsOf(SemanticNode node) {
        return ((OpApplNode) node).getArgs();
    }

    static boolean isDisjunction(SemanticNode node) {
        return opcode(node) == OPCODE_dl || opcode(node) == OPCODE_lor;
    }

    static boolean isConjunction(SemanticNode node) {
        return opcode(node) == OPCODE_cl || opcode(node) == OPCODE_land;
    }

    /** Returns the parts of a formula that can give variables their next values. It does not follow a call. */
    static List<SemanticNode> subformulas(SemanticNode node) {
        if (node instanceof LetInNode let) {
            return List.of(let.getBody());
        } else if (node instanceof LabelNode label) {
            return List.of(label.getBody());
        } else if (node instanceof SubstInNode instance) {
            return List.of(instance.getBody());
        }
        return switch (opcode(node)) {
            case OPCODE_cl, OPCODE_land, OPCODE_dl, OPCODE_lor -> List.of(argumentsOf(node));
            case OPCODE_be, OPCODE_bf, OPCODE_nop, OPCODE_sa, OPCODE_aa -> List.of(argumentsOf(node)[0]);
            case OPCODE_ite -> List.of(argumentsOf(node)[1], argumentsOf(node)[2]);
            case OPCODE_implies -> List.of(argumentsOf(node)[1]);
            case OPCODE_case -> Arrays.stream(argumentsOf(node)).<SemanticNode>map(arm -> argumentsOf(arm)[1]).toList();
            default -> List.of();
        };
    }

    /** Returns the context of the body of an instance's operator. */
    static Context substitute(Tool tool, SubstInNode instance, Context outer) {
        Context inner = outer;
        for (Subst subst : instance.getSubsts()) {
            inner = inner.cons(subst.getOp(), tool.getVal(subst.getExpr(), outer, false));
        }
        return inner;
    }

    /** Returns the definition that node calls, or null. */
    static OpDefNode called(Tool tool, SemanticNode node, Scope s) {
        return opcode(node) == 0 && tool.lookup(((OpApplNode) node).getOperator(), s.context(), false) instanceof OpDefNode d
                && d.getBody() != null ? d : null;
    }
}
