package purgelab;

import static tlc2.tool.ToolGlobals.*;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import tla2sany.semantic.ExprOrOpArgNode;
import tla2sany.semantic.LabelNode;
import tla2sany.semantic.LetInNode;
import tla2sany.semantic.LevelConstants;
import tla2sany.semantic.OpApplNode;
import tla2sany.semantic.OpDefNode;
import tla2sany.semantic.SemanticNode;
import tla2sany.semantic.SubstInNode;
import tlc2.tool.BuiltInOPs;
import tlc2.tool.IContextEnumerator;
import tlc2.tool.impl.Tool;
import tlc2.util.Context;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.LazyValue;

/**
 * Finds the conditions because of which a behaviour violates a formula. It follows definitions, logical
 * and temporal operators, and leaves every other expression to TLC's evaluator. It knows no specification.
 */
final class Explainer {
    /** An action without a value for its parameter counts as this many failures, because no step comes close to it. */
    private static final int IMPOSSIBLE_ACTION = 100;

    private final Tool tool;
    private final Behaviour behaviour;
    private final Evaluator evaluator;

    /** The number of enclosing disjunctions. Inside one, all conjuncts are counted, to rank the alternatives. */
    private int disjunctions;

    Explainer(Tool tool, Behaviour behaviour) {
        this.tool = tool;
        this.behaviour = behaviour;
        this.evaluator = new Evaluator(tool, behaviour);
    }

    /** Checks an invariant in the last state, or a temporal property from the first. */
    Finding formula(OpDefNode named, boolean invariant) {
        OpDefNode definition = tool.lookup(named, Context.Empty, false) instanceof OpDefNode d ? d : named;
        int state = invariant ? behaviour.last() : 0;
        Scope scope = new Scope(Context.Empty, List.of(definition), List.of(), state, Scope.Mode.STEP, null);
        return check(definition.getBody(), scope, true);
    }

    /** Checks that a formula has the wanted truth value. */
    Finding check(SemanticNode node, Scope s, boolean want) {
        if (node instanceof LetInNode let) {
            return check(let.getBody(), s, want);
        } else if (node instanceof LabelNode label) {
            return check(label.getBody(), s, want);
        } else if (node instanceof SubstInNode instance) {
            return check(instance.getBody(), evaluator.substitute(instance, s), want);
        } else if (!(node instanceof OpApplNode)) {
            return condition(node, s, want);
        }
        OpApplNode e = (OpApplNode) node;
        int opcode = BuiltInOPs.getOpCode(e.getOperator().getName());
        if (opcode != 0) {
            Finding finding = builtIn(opcode, e, s, want);
            boolean assigns = (opcode == OPCODE_eq || opcode == OPCODE_in) && Nodes.opcode(e.getArgs()[0]) == OPCODE_prime;
            return assigns ? finding.asEffect() : finding;
        }
        Object meaning = tool.lookup(e.getOperator(), s.context(), false);
        if (meaning instanceof LazyValue argument) {
            return check(argument.expr, s.with(argument.con), want);
        } else if (meaning instanceof OpDefNode definition && definition.getBody() != null) {
            Context inner = tool.getOpContext(definition, e.getArgs(), s.context(), false);
            return check(definition.getBody(), s.enter(definition, inner), want);
        }
        return condition(e, s, want);
    }

    private Finding builtIn(int opcode, OpApplNode e, Scope s, boolean want) {
        ExprOrOpArgNode[] args = e.getArgs();
        boolean guardsOnly = s.mode() == Scope.Mode.GUARDS;
        return switch (opcode) {
            case OPCODE_nop -> check(args[0], s, want);
            case OPCODE_lnot, OPCODE_neg -> check(args[0], s, !want);
            case OPCODE_cl, OPCODE_land -> junction(want, each(args, s, want));
            case OPCODE_dl, OPCODE_lor -> junction(!want, each(args, s, want));
            case OPCODE_implies -> implication(args[0], args[1], s, want);
            case OPCODE_bf -> quantifier(want, e, s, want);
            case OPCODE_be -> quantifier(!want, e, s, want);
            case OPCODE_ite -> known(args[0], s) ? check(args[evaluator.holds(args[0], s) ? 1 : 2], s, want) : Finding.UNKNOWN;
            case OPCODE_case -> cases(e, s, want);
            case OPCODE_prime -> guardsOnly ? Finding.UNKNOWN : check(args[0], s.with(Scope.Mode.PRIMED), want);
            case OPCODE_unchanged -> unchanged(args[0], s, want).asEffect();
            case OPCODE_sa -> subscripted(args[0], args[1], s, want, true);
            case OPCODE_aa -> subscripted(args[0], args[1], s, want, false);
            case OPCODE_enabled -> enabled(e, s, want);
            case OPCODE_box -> overTime(want, args[0], s, want);
            case OPCODE_diamond -> overTime(!want, args[0], s, want);
            case OPCODE_leadto -> leadsTo(args[0], args[1], s, want);
            case OPCODE_wf, OPCODE_sf -> Finding.UNKNOWN;
            case OPCODE_eq -> want ? equality(e, s) : condition(e, s, false);
            default -> condition(e, s, want);
        };
    }

    private List<Supplier<Finding>> each(ExprOrOpArgNode[] args, Scope s, boolean want) {
        List<Supplier<Finding>> parts = new ArrayList<>();
        for (ExprOrOpArgNode arg : args) {
            parts.add(() -> check(arg, s, want));
        }
        return parts;
    }

    /** Combines parts of which all, or else at least one, must be as wanted. */
    private Finding junction(boolean all, List<Supplier<Finding>> parts) {
        return all ? allOf(parts) : anyOf(parts);
    }

    private Finding allOf(List<Supplier<Finding>> parts) {
        Finding sum = Finding.UNKNOWN;
        for (Supplier<Finding> part : parts) {
            if (!sum.fails()) {
                sum = sum.and(part.get());
            } else if (disjunctions > 0) {
                sum = sum.and(unguarded(part));
            } else {
                return sum.asEffect(); // the remaining parts are not known to match the step
            }
        }
        return sum;
    }

    /** Counts a conjunct that TLC would not evaluate, and that may therefore have no value. */
    private Finding unguarded(Supplier<Finding> part) {
        try {
            return part.get();
        } catch (RuntimeException | StackOverflowError e) {
            return new Finding(1, 0, List.of(), 0, Finding.Effects.DIFFER);
        }
    }

    private Finding anyOf(List<Supplier<Finding>> parts) {
        List<Finding> alternatives = new ArrayList<>();
        disjunctions++;
        try {
            for (Supplier<Finding> part : parts) {
                Finding finding = part.get();
                if (!finding.fails()) {
                    return finding;
                }
                alternatives.add(finding);
            }
        } finally {
            disjunctions--;
        }
        return Finding.closest(alternatives);
    }

    /** An implication that must hold blames only its conclusion. */
    private Finding implication(SemanticNode premise, SemanticNode conclusion, Scope s, boolean want) {
        if (want) {
            return check(premise, s, false).fails() ? check(conclusion, s, true) : Finding.HOLDS;
        }
        return allOf(List.of(() -> check(premise, s, true), () -> check(conclusion, s, false)));
    }

    /**
     * If a state lacks an element that the formula asks for, the other elements are not at fault, so this blames the
     * quantifier. The values of an action's parameters, in contrast, are alternative steps.
     */
    private Finding quantifier(boolean all, OpApplNode e, Scope s, boolean want) {
        for (SemanticNode set : e.getBdedQuantBounds()) {
            if (!known(set, s)) {
                return Finding.UNKNOWN;
            }
        }
        List<Supplier<Finding>> parts = new ArrayList<>();
        IContextEnumerator values = evaluator.contexts(e, s);
        for (Context c = values.nextElement(); c != null; c = values.nextElement()) {
            Scope inner = s.bind(e.getBdedQuantSymbolLists(), c);
            parts.add(() -> check(e.getArgs()[0], inner, want));
        }
        if (!all && (parts.isEmpty() || e.getLevel() < LevelConstants.TemporalLevel && evaluator.withoutPrimes(e, s))) {
            boolean found = !parts.isEmpty() && evaluator.holds(e, s) == want;
            Condition missing = new Condition(evaluator, e, s, want, "empty", e.getBdedQuantBounds());
            if (found) {
                return Finding.HOLDS;
            }
            return evaluator.withoutPrimes(e, s) ? Finding.failure(missing) : new Finding(IMPOSSIBLE_ACTION, 0, List.of(missing), 0).asEffect();
        }
        return junction(all, parts);
    }

    private Finding cases(OpApplNode e, Scope s, boolean want) {
        for (ExprOrOpArgNode arm : e.getArgs()) {
            ExprOrOpArgNode[] pair = ((OpApplNode) arm).getArgs();
            if (pair[0] != null && !known(pair[0], s)) {
                return Finding.UNKNOWN;
            } else if (pair[0] == null || evaluator.holds(pair[0], s)) { // OTHER has no guard
                return check(pair[1], s, want);
            }
        }
        return condition(e, s, want);
    }

    /** Checks [A]_v if stuttering is allowed, and otherwise the action that must change v. */
    private Finding subscripted(SemanticNode action, SemanticNode subscript, Scope s, boolean want, boolean stuttering) {
        if (behaviour.after(s.state()) == Behaviour.FINITE && s.mode() != Scope.Mode.GUARDS) {
            return Finding.UNKNOWN;
        }
        Supplier<Finding> still = () -> unchanged(subscript, s, want == stuttering);
        if (want != stuttering) {
            return allOf(List.of(() -> check(action, s, want), still));
        }
        Finding finding = still.get();
        return finding.fails() ? check(action, s, want) : finding;
    }

    /** Checks UNCHANGED node, and blames the first variable of a tuple that changes. */
    private Finding unchanged(SemanticNode node, Scope s, boolean want) {
        if (s.mode() == Scope.Mode.GUARDS) {
            return Finding.UNKNOWN;
        } else if (want && node instanceof SubstInNode instance) {
            return unchanged(instance.getBody(), evaluator.substitute(instance, s), true);
        } else if (want && isTuple(node)) {
            List<Supplier<Finding>> parts = new ArrayList<>();
            for (ExprOrOpArgNode item : ((OpApplNode) node).getArgs()) {
                parts.add(() -> unchanged(item, s, true));
            }
            return allOf(parts);
        } else if (want && node instanceof OpApplNode e && e.getArgs().length == 0
                && tool.lookup(e.getOperator(), s.context(), false) instanceof OpDefNode definition
                && (isTuple(definition.getBody()) || definition.getBody() instanceof SubstInNode)) {
            return unchanged(definition.getBody(), s, true);
        }
        boolean same = evaluator.value(node, s.with(Scope.Mode.PRIMED)).equals(evaluator.value(node, s));
        return same == want ? Finding.HOLDS : Finding.failure(new Condition(evaluator, node, s, want, Condition.UNCHANGED, node));
    }

    private static boolean isTuple(SemanticNode node) {
        return node instanceof OpApplNode e && e.getOperator().getName() == OP_tup;
    }

    /** Compares two tuples item by item. */
    private Finding equality(OpApplNode e, Scope s) {
        Finding whole = condition(e, s, true);
        if (whole.fails() && isTuple(e.getArgs()[0]) && isTuple(e.getArgs()[1])) {
            ExprOrOpArgNode[] left = ((OpApplNode) e.getArgs()[0]).getArgs();
            ExprOrOpArgNode[] right = ((OpApplNode) e.getArgs()[1]).getArgs();
            for (int i = 0; left.length == right.length && i < left.length; i++) {
                if (!evaluator.value(left[i], s).equals(evaluator.value(right[i], s))) {
                    return Finding.failure(new Condition(evaluator, e, s, true, "=", left[i], right[i]));
                }
            }
        }
        return whole;
    }

    /** If an action must be enabled, this blames the guards that disable it, provided that guards alone do. */
    private Finding enabled(OpApplNode e, Scope s, boolean want) {
        if (evaluator.holds(e, s) == want) {
            return Finding.HOLDS;
        }
        Finding whole = Finding.failure(new Condition(evaluator, e, s, want, "ENABLED"));
        Finding guards = want ? unguarded(() -> check(e.getArgs()[0], s.with(Scope.Mode.GUARDS), true)) : whole;
        return guards.conditions().isEmpty() ? whole : guards;
    }

    /** Checks a formula in all states from the current one on, or else looks for one in which it is as wanted. */
    private Finding overTime(boolean always, SemanticNode formula, Scope s, boolean want) {
        if (!always && behaviour.finite()) {
            return Finding.UNKNOWN;
        }
        int first = behaviour.firstFrom(s.state());
        Scope inner = !always && want ? s.awaiting(formula, first) : s;
        Finding latest = null;
        for (int i = behaviour.last(); i >= first; i--) {
            Finding finding = check(formula, inner.at(i), want);
            if (finding.fails() == always) {
                return finding;
            }
            latest = latest == null ? finding : latest;
        }
        return latest;
    }

    private Finding leadsTo(SemanticNode cause, SemanticNode effect, Scope s, boolean want) {
        if (!want) {
            return Finding.UNKNOWN;
        }
        for (int i = behaviour.firstFrom(s.state()); i <= behaviour.last(); i++) {
            if (check(cause, s.at(i), false).fails()) {
                Finding finding = overTime(false, effect, s.at(i), true);
                if (finding.fails()) {
                    return finding;
                }
            }
        }
        return Finding.HOLDS;
    }

    private boolean known(SemanticNode node, Scope s) {
        return s.mode() != Scope.Mode.GUARDS || evaluator.withoutPrimes(node, s);
    }

    /** Has TLC evaluate an expression that this class does not take apart. */
    private Finding condition(SemanticNode node, Scope s, boolean want) {
        if (!known(node, s)) {
            return Finding.UNKNOWN;
        } else if (evaluator.holds(node, s) == want) {
            return Finding.HOLDS;
        } else if (node instanceof OpApplNode e && Condition.RELATIONS.contains(e.getOperator().getName().toString())) {
            return Finding.failure(new Condition(evaluator, e, s, want, e.getOperator().getName().toString(), e.getArgs()));
        }
        // A switch of the model, such as InPlace in InPlace \/ P, is the least useful alternative to blame.
        boolean isSwitch = node instanceof OpApplNode e && tool.lookup(e.getOperator(), Context.Empty, false) instanceof BoolValue;
        return new Finding(isSwitch ? 2 : 1, 0, List.of(new Condition(evaluator, node, s, want, "")), 0);
    }
}
