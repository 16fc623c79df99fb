package purgelab;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tlc2.tool.TLCState;

/**
 * Looks for the behaviours that match a trace. It goes from event to event with all states in which the specification
 * can be, and keeps no earlier ones. If there are too many, it goes on with those that need the fewest silent steps, because one
 * matching behaviour is enough for a pass. If those lead nowhere, it returns to the last complete set, and keeps more.
 * A trace is rejected only if no state was left out.
 */
final class TraceSearch {
    /** The actions that need no event, the most of their steps in a row, and the most states for one event. */
    record Settings(List<String> silent, int maxSilent, int maxStates) {}

    /** The states before the event with this index and position in the file. They are null before the initial ones are known. */
    private record Checkpoint(int event, int position, List<Candidate> states) {}

    /** The first attempt keeps so many states for all events together, but at least FEWEST_STATES for each. */
    private static final int FIRST_STATES = 50_000;
    private static final int FEWEST_STATES = 16;
    private static final int WIDENING = 8;
    private static final long PROGRESS_NANOS = 500_000_000;

    private final Specification spec;
    private final Settings settings;
    private final TraceEvents trace;

    private Checkpoint checkpoint;
    private int width;
    private long reported = System.nanoTime();
    /** The lines at which states were first left out, and at which silent steps first reached their bound; or -1. */
    private int truncatedAt;
    private int silentBoundAt = -1;
    private Map<String, Object> error;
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
        width = Math.min(settings.maxStates, Math.max(FEWEST_STATES, FIRST_STATES / trace.file.events));
        Map<String, Object> result = attempt();
        while (result == null) {
            width = (int) Math.min(settings.maxStates, (long) width * WIDENING);
            result = attempt();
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

    /** Returns null if more states may give another result. */
    private Map<String, Object> attempt() {
        truncatedAt = -1;
        trace.file.seek(checkpoint.position);
        List<Candidate> states = checkpoint.states;
        for (int index = checkpoint.event; states == null || index < trace.file.events; ) {
            TraceEvents.Event event = states == null ? trace.initial() : trace.next();
            List<Candidate> sources = states == null ? null : withSilentSteps(states, index, event.line());
            states = successors(sources, event, index);
            if (!anyPasses(states)) {
                return canWiden() ? null : failure(sources, states, event, index);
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

    private boolean canWiden() {
        return truncatedAt >= 0 && width < settings.maxStates;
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
        // If the specification can violate a check at all, a state that was left out may do so.
        if (violationSeen && canWiden()) {
            return null;
        }
        Candidate witness = states.get(0);
        result.put("Outcome", violationSeen && truncatedAt >= 0 ? "ambiguous" : "matched");
        result.put("SilentSteps", witness.silentSteps);
        result.put("Unused", spec.actions.listed.stream().filter(name -> !witness.occurred.get(spec.actions.idOf(name))).toList());
        return result;
    }

    private Map<String, Object> failure(List<Candidate> sources, List<Candidate> violating, TraceEvents.Event event, int index) {
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("Matched", index);
        result.put("Line", event.line());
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
        Steps steps = new Steps(spec, goal, from, step -> {
            Candidate next = new Candidate(source, step, index, line, silent);
            if (next.violation != null || check(from, next)) {
                reached.add(next);
            }
            if (reached.full) {
                throw new Steps.Enough();
            }
        });
        steps.generate();
        noteError(steps.error(), line);
    }

    /** Sets the violation of a candidate. Returns false if a check has no value. */
    private boolean check(TLCState from, Candidate next) {
        for (Specification.Check check : spec.checks(from)) {
            try {
                if (!(check.onStep() ? spec.tool.isValid(check.formula(), from, next.state) : spec.tool.isValid(check.formula(), next.state))) {
                    next.violation = new Candidate.Violation(check, next.history());
                    violationSeen = true;
                    break;
                }
            } catch (RuntimeException e) {
                noteError(new EvaluationError(check.formula().pred, e), next.line);
                return false;
            }
        }
        return true;
    }

    private void noteError(EvaluationError failure, int line) {
        if (failure != null && error == null) {
            error = new LinkedHashMap<>(failure.describe());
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

        void add(Candidate c) {
            if (keys == null && !list.isEmpty()) {
                keys = new HashSet<>(List.of(keyOf(list.get(0))));
            }
            if (keys != null && !keys.add(keyOf(c))) {
                return;
            } else if (list.size() < capacity) {
                list.add(c);
            } else {
                full = true;
            }
        }

        private static long keyOf(Candidate c) {
            return c.state.fingerPrint() + (c.violation == null ? 0 : 1);
        }
    }
}
