package purgelab;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import tlc2.tool.TLCState;

/**
 * Looks for the behaviours that match a trace. It goes from event to event with all states in which the specification
 * can be, and keeps no earlier ones.
 *
 * <p>If there are too many, it goes on with the few that need the fewest silent steps, because one matching behaviour is enough
 * for a pass. If those lead nowhere, it returns to the last complete set and keeps more, and in the end all of them. A
 * trace is rejected only if no state was left out.
 */
final class TraceSearch {
    /** The actions that need no event, the most of their steps in a row, and the most states for one event. */
    record Settings(List<String> silent, int maxSilent, int maxStates) {}

    /** What an attempt does about too many states: it becomes narrow, it keeps its width, or it gives up. */
    private enum Mode { FIRST, PARTIAL, COMPLETE }

    /** The states before the event with this index and position in the file. They are null before the initial ones are known. */
    private record Checkpoint(int event, int position, List<Candidate> states) {}

    /** The first attempt keeps all states until it has taken this many times maxStates steps, beyond NARROW for each event. */
    private static final int STEPS_PER_STATE = 5;
    private static final int NARROW = 16;
    private static final int WIDENING = 8;
    private static final long PROGRESS_NANOS = 500_000_000;

    private final Specification spec;
    private final Settings settings;
    private final TraceEvents trace;

    private Checkpoint checkpoint;
    /** The most states that the current attempt keeps for an event. */
    private int width;
    private long steps;
    private long reported = System.nanoTime();
    /** The lines at which states were first left out, and at which silent steps first reached their bound; or -1. */
    private int truncatedAt;
    private int silentBoundAt = -1;
    private Map<String, Object> error;
    /** Some event has more than maxStates states. */
    private boolean overflowed;
    private boolean violationSeen;
    private int mostStates;

    TraceSearch(Specification spec, Settings settings, TraceEvents trace) {
        this.spec = spec;
        this.settings = settings;
        this.trace = trace;
    }

    /** Returns the result that TraceResult in validation.go documents. */
    Map<String, Object> run() {
        checkpoint = new Checkpoint(0, trace.file.start, null);
        width = settings.maxStates;
        Map<String, Object> result = attempt(Mode.FIRST);
        while (isOpen(result) && trace.compares() && (long) width * WIDENING * WIDENING <= settings.maxStates) {
            width *= WIDENING;
            result = attempt(Mode.PARTIAL);
        }
        if (isOpen(result) && !overflowed) {
            width = settings.maxStates;
            result = Objects.requireNonNullElse(attempt(Mode.COMPLETE), result);
        }
        result.put("MostStates", mostStates);
        if (truncatedAt >= 0) {
            result.put("StateLimitAt", truncatedAt);
        }
        if (silentBoundAt >= 0) {
            result.put("SilentLimitAt", silentBoundAt);
        }
        if (error != null) {
            result.put("Error", error);
        }
        return result;
    }

    /** Reports whether more states may give another result. */
    private boolean isOpen(Map<String, Object> result) {
        return truncatedAt >= 0 && !result.get("Outcome").equals("matched") && !(result.get("Outcome").equals("ambiguous") && result.containsKey("Property"));
    }

    /** Returns null if it gives up. */
    private Map<String, Object> attempt(Mode mode) {
        truncatedAt = -1;
        trace.file.seek(checkpoint.position);
        List<Candidate> states = checkpoint.states;
        for (int index = checkpoint.event; states == null || index < trace.file.events; ) {
            TraceEvents.Event event = states == null ? trace.initial() : trace.next();
            List<Candidate> sources = states == null ? null : withSilentSteps(states, index, event.line());
            states = successors(sources, event, index);
            overflowed |= truncatedAt >= 0 && width == settings.maxStates;
            if (mode == Mode.FIRST && (truncatedAt >= 0 || steps > (long) STEPS_PER_STATE * settings.maxStates + (long) NARROW * index)) {
                width = Math.min(NARROW, settings.maxStates);
            }
            if (mode == Mode.COMPLETE && truncatedAt >= 0) {
                return null;
            } else if (!anyPasses(states)) {
                return failure(sources, states, event, index);
            }
            index += event.line() > 0 ? 1 : 0;
            if (truncatedAt < 0) {
                checkpoint = new Checkpoint(index, trace.file.position(), states);
            }
            if (index % Candidate.HISTORY == 0) {
                states.forEach(Candidate::forget);
            }
            reportProgress(index);
        }
        return success(states);
    }

    private void reportProgress(int events) {
        if (System.nanoTime() - reported > PROGRESS_NANOS) {
            Messages.traceProgress(events);
            reported = System.nanoTime();
        }
    }

    private static boolean anyPasses(List<Candidate> states) {
        for (Candidate c : states) {
            if (c.violation == null) {
                return true;
            }
        }
        return false;
    }

    private Map<String, Object> success(List<Candidate> states) {
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("Matched", trace.file.events);
        Candidate violating = states.stream().filter(c -> c.violation != null).findFirst().orElse(null);
        if (violating != null) {
            result.put("Outcome", "ambiguous");
            new Rejection(spec, settings, result).violation(violating.violation);
            return result;
        }
        Candidate witness = states.get(0);
        // If the specification can violate a check at all, a state that was left out may do so.
        result.put("Outcome", violationSeen && truncatedAt >= 0 ? "ambiguous" : "matched");
        result.put("SilentSteps", witness.silentSteps);
        result.put("Unused", spec.actions.listed.stream().filter(name -> !witness.occurred.get(spec.actions.idOf(name))).toList());
        return result;
    }

    private Map<String, Object> failure(List<Candidate> sources, List<Candidate> violating, TraceEvents.Event event, int index) {
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("Matched", index);
        result.put("Line", event.line());
        result.put("Event", event.text());
        result.put("Outcome", violating.isEmpty() ? "stuck" : "violated");
        Rejection rejection = new Rejection(spec, settings, result);
        if (violating.isEmpty()) {
            rejection.stuck(sources, event.goal());
        } else {
            rejection.violation(violating.get(0).violation);
        }
        return result;
    }

    /** The sources are null for the initial states. */
    private List<Candidate> successors(List<Candidate> sources, TraceEvents.Event event, int index) {
        States reached = new States(width);
        if (sources == null) {
            expand(null, event.goal(), index, event.line(), false, reached);
        }
        for (int i = 0; sources != null && i < sources.size() && !reached.full; i++) {
            expand(sources.get(i), event.goal(), index, event.line(), false, reached);
        }
        note(reached, event.line());
        return reached.list;
    }

    /** Adds the states that silent steps reach, breadth first. */
    private List<Candidate> withSilentSteps(List<Candidate> states, int index, int line) {
        if (settings.silent.isEmpty()) {
            return states;
        }
        States reached = new States(states.size() + width);
        states.forEach(reached::add);
        int levelStart = 0;
        for (int depth = 0; levelStart < reached.list.size() && !reached.full; depth++) {
            int levelEnd = reached.list.size();
            if (depth == settings.maxSilent) {
                reached.capacity = levelEnd; // any further state is beyond the bound
            }
            for (int i = levelStart; i < levelEnd && !reached.full; i++) {
                for (String action : settings.silent) {
                    expand(reached.list.get(i), new Steps.Goal(action, null, null), index, line, true, reached);
                }
            }
            if (depth == settings.maxSilent && reached.full) {
                silentBoundAt = silentBoundAt < 0 ? line : silentBoundAt;
                reached.full = false;
            }
            levelStart = levelEnd;
        }
        note(reached, line);
        reached.list.sort(Comparator.comparingInt(c -> c.silentSteps));
        return reached.list;
    }

    private void note(States reached, int line) {
        mostStates = Math.max(mostStates, reached.list.size());
        if (reached.full && truncatedAt < 0) {
            truncatedAt = line;
        }
    }

    private void expand(Candidate source, Steps.Goal goal, int index, int line, boolean silent, States reached) {
        TLCState from = source == null ? null : source.state;
        Steps generator = new Steps(spec, goal, from, step -> {
            steps++;
            Candidate next = new Candidate(spec.actions, source, step, index, line, silent);
            // Each step must pass its checks, but each state only once.
            if (check(from == null ? spec.initialChecks : spec.stepChecks, from, next) && !reached.contains(next) && check(spec.invariants, from, next)) {
                reached.add(next);
            }
            if (reached.full) {
                throw new Steps.Enough();
            }
        });
        generator.generate();
        noteError(generator.error(), line);
    }

    /** Sets the violation of a candidate. Returns false if a check has no value. */
    private boolean check(List<Specification.Check> checks, TLCState from, Candidate next) {
        for (int i = 0; i < checks.size() && next.violation == null; i++) {
            Specification.Check check = checks.get(i);
            try {
                if (!(check.onStep() ? spec.tool.isValid(check.formula(), from, next.state) : spec.tool.isValid(check.formula(), next.state))) {
                    next.violation = new Candidate.Violation(check, next.history());
                    violationSeen = true;
                }
            } catch (RuntimeException e) {
                TLCState first = check.onStep() ? from : next.state;
                TLCState second = check.onStep() ? next.state : TLCState.Empty;
                noteError(new EvaluationError(check.formula().pred, e, t -> t.eval(check.formula().pred, check.formula().con, first, second, 0)), next.line);
                return false;
            }
        }
        return true;
    }

    private void noteError(EvaluationError failure, int line) {
        if (failure != null && error == null) {
            error = new LinkedHashMap<>(failure.describe(spec.tool));
            error.put("Line", line);
        }
    }

    /** A set of candidates. A state counts twice if it is reached both with and without a violation. */
    private static final class States {
        final List<Candidate> list = new ArrayList<>();
        int capacity;
        /** A candidate has been left out. */
        boolean full;

        /** It stays null while there is one candidate, because a fingerprint reads the whole state. */
        private Set<Long> keys;

        States(int capacity) {
            this.capacity = capacity;
        }

        boolean contains(Candidate c) {
            if (keys == null && !list.isEmpty()) {
                keys = new HashSet<>(List.of(list.get(0).key()));
            }
            return keys != null && keys.contains(c.key());
        }

        void add(Candidate c) {
            if (contains(c)) {
                return;
            } else if (list.size() < capacity) {
                list.add(c);
                if (keys != null) {
                    keys.add(c.key());
                }
            } else {
                full = true;
            }
        }
    }
}
