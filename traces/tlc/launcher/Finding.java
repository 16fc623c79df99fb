package purgelab;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/**
 * Whether an expression has the wanted truth value, and if not, why.
 *
 * @param failed the number of its conditions that fail; 0 if the expression is as wanted
 * @param held the number of its conditions that hold
 * @param conditions a failing condition of each alternative that comes closest to holding
 * @param others the number of further alternatives, which fail too
 * @param effects whether the step agrees with its assignments and UNCHANGED clauses
 */
record Finding(int failed, int held, List<Condition> conditions, int others, Effects effects) {
    /** A conjunction has the last of these that one of its parts has. */
    enum Effects { NONE, MATCH, DIFFER }

    static final Finding HOLDS = new Finding(0, 1, List.of(), 0);

    /** The finding for an expression that has no value here, and therefore cannot be blamed. */
    static final Finding UNKNOWN = new Finding(0, 0, List.of(), 0);

    private static final int MAX_CONDITIONS = 3;

    Finding(int failed, int held, List<Condition> conditions, int others) {
        this(failed, held, conditions, others, Effects.NONE);
    }

    static Finding failure(Condition condition) {
        return new Finding(1, 0, List.of(condition), 0);
    }

    boolean fails() {
        return failed > 0;
    }

    /** Returns the same finding, for an expression that gives variables their next values. */
    Finding asEffect() {
        return failed + held == 0 ? this : new Finding(failed, held, conditions, others, fails() ? Effects.DIFFER : Effects.MATCH);
    }

    /** Reports whether the step does what an action does, although a guard of that action is false. */
    boolean onlyGuardsFail() {
        return fails() && effects == Effects.MATCH;
    }

    /** Returns the finding for a conjunction, which keeps the conditions of its first failing part. */
    Finding and(Finding next) {
        Finding first = fails() ? this : next;
        Effects both = effects.compareTo(next.effects) > 0 ? effects : next.effects;
        return new Finding(failed + next.failed, held + next.held, first.conditions, first.others, both);
    }

    /** Returns the finding for a disjunction whose alternatives all fail. */
    static Finding closest(List<Finding> alternatives) {
        List<Finding> sorted = new ArrayList<>(alternatives);
        sorted.sort(Comparator.comparing((Finding f) -> !f.onlyGuardsFail()).thenComparing(f -> f.failed).thenComparing(f -> -f.held));
        Finding best = sorted.get(0);
        List<Condition> shown = new ArrayList<>();
        int total = 0;
        for (Finding f : sorted) {
            total += f.conditions.size() + f.others;
            if (f.onlyGuardsFail() == best.onlyGuardsFail() && f.failed == best.failed && (f.held == best.held || best.held <= 1)) {
                shown.addAll(f.conditions);
            }
        }
        shown = shown.subList(0, Math.min(shown.size(), MAX_CONDITIONS));
        return new Finding(best.failed, best.held, shown, total - shown.size(), best.effects);
    }

    List<Map<String, Object>> describe() {
        return conditions.stream().map(Condition::describe).toList();
    }
}
