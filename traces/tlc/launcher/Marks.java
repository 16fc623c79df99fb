package purgelab;

import static purgelab.Nodes.*;
import static tlc2.tool.ToolGlobals.*;

import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tla2sany.semantic.LabelNode;
import tla2sany.semantic.LetInNode;
import tla2sany.semantic.NumeralNode;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpArgNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.LazyValue;
import tlc2.value.impl.RecordValue;

/** Reports which marks a run of TLC reaches. traces/tlc/models/PurgelabMarks.tla describes them. */
public final class Marks {
    private static final String REACHED = "purgelab_mark_";
    private static final String STUTTERED = "purgelab_stuttered_";
    private static final int NO_MARK = -1;

    private static Marks current;

    private final Tool tool;
    private final Set<Integer> reached = new HashSet<>();
    private final Set<Integer> stuttered = new HashSet<>();
    private final Map<SemanticNode, Boolean> pending = new IdentityHashMap<>();

    /** Evaluates on the step that is being observed. It is null while TLC itself evaluates. */
    private Evaluator step;

    /** Whether that step leaves the state unchanged. */
    private boolean stutters;

    private Marks(Tool tool) {
        this.tool = tool;
    }

    /** Returns null while TLC is still reading the model. */
    private static Marks ofRun() {
        Tool tool = Evaluator.runningTool();
        if (current == null || current.tool != tool) {
            current = tool == null ? null : new Marks(tool);
        }
        return current;
    }

    public static synchronized void evaluated(int mark) {
        Marks marks = ofRun();
        if (marks == null) {
            // TLC evaluates all constant definitions in advance, also the unused ones. After an error it evaluates a
            // definition where it is used, or stops with this message if it needs the value now.
            throw new IllegalStateException(REACHED + mark);
        } else if (marks.step == null) {
            marks.reach(mark);
        }
    }

    /** Notes the marked actions that a step takes, and returns the number of marks that have been reached. */
    public static synchronized int observe(RecordValue from, RecordValue to) {
        Marks marks = ofRun();
        SemanticNode next = marks.tool.getNextStateSpec().pred;
        if (marks.hasPending(next)) {
            marks.stutters = from.equals(to);
            marks.step = new Evaluator(marks.tool, new Behaviour(List.of(state(from), state(to)), Behaviour.FINITE));
            try {
                marks.visit(next, Scope.of(marks.tool.getNextStateSpec()));
            } finally {
                marks.step = null;
            }
        }
        return marks.reached.size();
    }

    private static TLCState state(RecordValue variables) {
        TLCState state = TLCState.Empty.createEmpty();
        for (int i = 0; i < variables.names.length; i++) {
            state = state.bind(variables.names[i], variables.values[i]);
        }
        return state;
    }

    private void reach(int mark) {
        if (reached.add(mark)) {
            pending.clear();
            System.out.println(REACHED + mark);
        }
    }

    private void take(int mark) {
        if (!stutters) {
            reach(mark);
        } else if (stuttered.add(mark)) {
            System.out.println(STUTTERED + mark);
        }
    }

    /** Takes the marked actions through which the step satisfies node. The conjunctions around node hold. */
    private void visit(SemanticNode node, Scope s) {
        if (node instanceof LetInNode let) {
            visit(let.getBody(), s);
        } else if (node instanceof LabelNode label) {
            visit(label.getBody(), s);
        } else if (node instanceof SubstInNode instance) {
            visit(instance.getBody(), step.substitute(instance, s));
        } else if (node instanceof OpApplNode e && (hasPending(e) || !s.path().isEmpty() && !step.withoutPrimes(e, s))) {
            visitOperands(e, s);
        }
    }

    private void visitOperands(OpApplNode e, Scope s) {
        List<SemanticNode> args = List.of((SemanticNode[]) e.getArgs());
        switch (opcode(e)) {
            case 0 -> visitCall(e, s);
            case OPCODE_dl, OPCODE_lor, OPCODE_sa, OPCODE_nop -> args.forEach(arg -> visit(arg, s));
            case OPCODE_cl, OPCODE_land, OPCODE_aa -> {
                if (step.holds(e, s)) {
                    args.forEach(arg -> visit(arg, s));
                }
            }
            case OPCODE_be, OPCODE_bf -> step.scopes(e, s).forEach(inner -> visit(e.getArgs()[0], inner));
            case OPCODE_implies -> visitIf(args.get(0), args.get(1), s);
            case OPCODE_ite -> {
                if (markOf(e) != NO_MARK && step.holds(e, s)) {
                    take(markOf(e));
                }
                if (!visitIf(args.get(0), args.get(1), s)) {
                    visit(args.get(2), s);
                }
            }
            case OPCODE_case -> {
                for (SemanticNode arm : args) {
                    if (visitIf(argumentsOf(arm)[0], argumentsOf(arm)[1], s)) {
                        break;
                    }
                }
            }
            default -> {}
        }
    }

    /** Visits a branch if its condition holds, and reports whether it does. That of OTHER is null. */
    private boolean visitIf(SemanticNode condition, SemanticNode branch, Scope s) {
        if (condition != null && !step.holds(condition, s)) {
            return false;
        }
        visit(condition, s);
        visit(branch, s);
        return true;
    }

    /** The scope's path gets the operators that have a marked action as an argument, because hasPending misses its uses. */
    private void visitCall(OpApplNode call, Scope s) {
        OpDefNode definition = called(tool, call, s);
        if (tool.lookup(call.getOperator(), s.context(), false) instanceof LazyValue argument) {
            visit(argument.expr, s.with(argument.con));
        } else if (definition != null && definition.getLocation().source().equals("MCWeights")) {
            // Weighted takes one step of its argument. It draws random values, so it must not be evaluated again.
            List.of(call.getArgs()).forEach(arg -> visit(arg, s));
        } else if (definition != null) {
            Context inner = tool.getOpContext(definition, call.getArgs(), s.context(), false);
            visit(definition.getBody(), anyPending(call.getArgs()) ? s.enter(definition, inner) : s.with(inner));
        }
    }

    private static int markOf(OpApplNode e) {
        if (opcode(e) == OPCODE_ite && e.getArgs()[0] instanceof OpApplNode test && test.getOperator().getName().equals("PurgelabTaken")) {
            return ((NumeralNode) test.getArgs()[0]).val();
        }
        return NO_MARK;
    }

    /** Reports whether node leads to a marked action that no step has taken. */
    private boolean hasPending(SemanticNode node) {
        Boolean known = pending.putIfAbsent(node, false); // the answer within a recursion
        if (known != null) {
            return known;
        }
        boolean found = false;
        if (node instanceof OpApplNode e) {
            found = markOf(e) != NO_MARK && !reached.contains(markOf(e)) || anyPending(e.getArgs())
                    || tool.lookup(e.getOperator(), Context.Empty, false) instanceof OpDefNode d && hasPending(d);
        } else if (node instanceof OpDefNode d) {
            found = hasPending(d.getBody());
        } else if (node instanceof OpArgNode operator) {
            found = hasPending(operator.getOp());
        } else if (node instanceof LetInNode || node instanceof LabelNode || node instanceof SubstInNode) {
            found = anyPending(node.getChildren());
        }
        pending.put(node, found);
        return found;
    }

    private boolean anyPending(SemanticNode[] nodes) {
        for (SemanticNode node : nodes) {
            if (hasPending(node)) {
                return true;
            }
        }
        return false;
    }
}
