package purgelab;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Predicate;
import tlc2.tool.Action;
import tlc2.tool.StateVec;
import tlc2.tool.TLCState;
import tlc2.tool.impl.Tool;

/**
 * Removes needless steps from a counterexample, by delta debugging. Each attempt replays the remaining actions from the
 * initial state. It counts only if it stays within the model's constraints, is fair, and violates the same formula.
 */
final class Shortener {
    /** The most states whose successors are computed. A limit on time would make the result depend on the machine. */
    private static final int MAX_STATES = 1500;

    /** A step of the script that is replayed. Its name is an entry of StepNames.of. */
    private record Move(Map<String, Object> name, boolean inLoop) {}

    private record Successor(Map<String, Object> name, TLCState state) {}

    private final Tool tool;
    private final Predicate<Behaviour> violates;
    private final Map<String, List<Successor>> explored = new HashMap<>();
    private Behaviour best;
    private List<Move> script = new ArrayList<>();

    Shortener(Tool tool, Behaviour counterexample, Predicate<Behaviour> violates) {
        this.tool = tool;
        this.best = counterexample;
        this.violates = violates;
    }

    /** Returns the counterexample itself if it finds no shorter one, or if a step has no name. */
    Behaviour shorten() {
        for (int i = 0; i < best.last() + (best.cycles() ? 1 : 0); i++) {
            Map<String, Object> name = nameOf(best.states().get(i), best.states().get(best.after(i)));
            if (name.isEmpty()) {
                return best;
            }
            script.add(new Move(name, best.cycles() && i >= best.loopStart()));
        }
        int before;
        do {
            before = script.size();
            for (Object action : script.stream().map(move -> move.name.get("Action")).distinct().toList()) {
                attempt(script.stream().filter(move -> !move.name.get("Action").equals(action)).toList());
            }
            for (int size = Integer.highestOneBit(script.size() / 2); size > 0; size /= 2) {
                omitRuns(size);
            }
        } while (script.size() < before);
        return best;
    }

    /** Tries to omit runs of consecutive steps, from the end to the start. */
    private void omitRuns(int size) {
        for (int end = script.size(); end >= size; end = Math.min(end - (size + 1) / 2, script.size())) {
            List<Move> rest = new ArrayList<>(script);
            rest.subList(end - size, end).clear();
            attempt(rest);
        }
    }

    private void attempt(List<Move> moves) {
        try {
            List<Move> taken = new ArrayList<>();
            Behaviour candidate = replay(moves, taken);
            if (candidate != null && taken.size() < script.size() && violates.test(candidate)
                    && (candidate.finite() || new Fairness(tool, candidate).holds())) {
                best = candidate;
                script = taken;
            }
        } catch (RuntimeException undefined) {
            // An expression may have no value in a state that TLC has not reached.
        }
    }

    /** Skips the moves that have become impossible, and adds the others to taken. Returns null if the loop does not close. */
    private Behaviour replay(List<Move> moves, List<Move> taken) {
        List<TLCState> states = new ArrayList<>(best.states().subList(0, 1));
        for (Move move : moves) {
            Successor next = follow(states.get(taken.size()), move);
            if (next == null) {
                continue;
            }
            states.add(next.state);
            taken.add(new Move(next.name, move.inLoop));
        }
        if (!best.cycles()) {
            return new Behaviour(states, best.finite() ? Behaviour.FINITE : taken.size());
        }
        int loopStart = (int) taken.stream().filter(move -> !move.inLoop).count();
        TLCState end = states.remove(taken.size());
        Behaviour lasso = new Behaviour(states, loopStart);
        return lasso.cycles() && end.equals(states.get(loopStart)) ? lasso : null;
    }

    /** Omitting a step changes the op numbers and offsets of later ones, so other arguments are the second choice. */
    private Successor follow(TLCState state, Move move) {
        Successor alike = null;
        for (Successor next : successors(state)) {
            if (next.name.equals(move.name)) {
                return next;
            } else if (alike == null && Objects.equals(next.name.get("Action"), move.name.get("Action"))) {
                alike = next;
            }
        }
        return alike;
    }

    private List<Successor> successors(TLCState state) {
        String key = state.toString(); // a fingerprint would merge the states of one view
        if (!explored.containsKey(key) && explored.size() < MAX_STATES) {
            explored.put(key, nextStates(state).stream().map(next -> new Successor(nameOf(state, next), next)).toList());
        }
        return explored.getOrDefault(key, List.of());
    }

    /** Returns the other states that one step reaches within the model's constraints. */
    private List<TLCState> nextStates(TLCState state) {
        List<TLCState> list = new ArrayList<>();
        for (Action action : tool.getActions()) {
            StateVec states = tool.getNextStates(action, state);
            for (int i = 0; i < states.size(); i++) {
                TLCState next = states.elementAt(i);
                next.deepNormalize();
                if (!next.equals(state) && tool.isInModel(next) && tool.isInActions(state, next)) {
                    list.add(next);
                }
            }
        }
        return list;
    }

    private Map<String, Object> nameOf(TLCState from, TLCState to) {
        return StepNames.of(tool, new Behaviour(List.of(from, to), Behaviour.FINITE)).get(0);
    }
}
