package purgelab;

import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/** Relates the events of a file to the actions and variables of a specification. */
final class TraceEvents {
    /** The line is 0 for the initial state of a trace that does not give one. */
    record Event(int line, Steps.Goal goal) {
        /** Returns the action with its logged arguments. */
        String text() {
            return goal.action().isEmpty() ? INIT : goal.name() + (goal.arguments() == null ? "" : " " + Condition.shortened(goal.arguments().toString()));
        }
    }

    /** A name that the specification lacks. UnknownName in validation.go documents the fields. */
    static final class UnknownName extends RuntimeException {
        final transient Map<String, Object> description;

        UnknownName(String kind, int line, String name, String owner, Collection<String> known) {
            description = Map.of("Kind", kind, "Line", line, "Name", name, "Owner", owner, "Known", List.copyOf(known));
        }
    }

    private static final String INIT = "Init";

    final EventFile file;
    /** The variables for which no event has a value. */
    final Set<String> uncompared;
    /** The number of events other than Init. */
    int steps;

    private boolean comparesArguments;
    private final Specification spec;

    /** Reads all events once, and throws UnknownName for the first that does not fit the specification. */
    TraceEvents(Specification spec, EventFile file) {
        this.spec = spec;
        this.file = file;
        uncompared = new TreeSet<>(spec.variables.keySet());
        EventFile.Event event = file.next();
        if (isInitial(event)) {
            if (event.arguments() instanceof Json.Members m && m.keys().length > 0 || event.arguments() instanceof Json.Array a && a.items().length > 0) {
                throw new UnknownName("position", event.line(), "", INIT, List.of());
            }
            checkState(event);
            event = file.next();
        }
        for (; event != null; event = file.next()) {
            checkAction(spec, event.action(), event.line());
            checkArguments(event);
            checkState(event);
            steps++;
        }
    }

    /** Reports whether some event has the value of an argument or a variable. */
    boolean compares() {
        return comparesArguments || uncompared.size() < spec.variables.size();
    }

    private boolean isInitial(EventFile.Event event) {
        return event.action().equals(INIT) && spec.actions.named(INIT).isEmpty();
    }

    static void checkAction(Specification spec, String name, int line) {
        if (!spec.actions.has(name)) {
            String kind = spec.tool.getRootModule().getOpDef(name) == null ? "action" : "definition";
            throw new UnknownName(name.equals(INIT) ? "init" : kind, line, name, "", spec.actions.names());
        }
    }

    private void checkArguments(EventFile.Event event) {
        List<ActionTable.Entry> entries = spec.actions.named(event.action());
        for (ActionTable.Entry entry : entries) {
            Json[] logged = entry.arrange(event.arguments());
            if (logged != null) {
                comparesArguments = comparesArguments || Arrays.stream(logged).anyMatch(value -> value != null && value.compares());
                return;
            }
        }
        ActionTable.Entry first = entries.get(0);
        if (event.arguments() instanceof Json.Members object) {
            String name = Arrays.stream(object.keys()).map(Json.Text::text).filter(key -> first.indexOf(key) < 0).findFirst().orElseThrow();
            throw new UnknownName("parameter", event.line(), name, event.action(), first.parameters());
        }
        throw new UnknownName("position", event.line(), "", event.action(), first.parameters());
    }

    private void checkState(EventFile.Event event) {
        for (int i = 0; event.state() != null && i < event.state().keys().length; i++) {
            String name = event.state().keys()[i].text();
            if (!spec.variables.containsKey(name)) {
                throw new UnknownName("variable", event.line(), name, "", spec.variables.keySet());
            } else if (uncompared.contains(name) && event.state().values()[i].compares()) {
                uncompared.remove(name);
            }
        }
    }

    /** Returns what the trace says about the initial state. It must be at its first event, which it consumes if that is Init. */
    Event initial() {
        EventFile.Event first = file.next();
        if (isInitial(first)) {
            return new Event(first.line(), new Steps.Goal("", null, stateOf(first)));
        }
        file.seek(file.start);
        return new Event(0, new Steps.Goal("", null, null));
    }

    Event next() {
        EventFile.Event event = file.next();
        return new Event(event.line(), new Steps.Goal(event.action(), event.arguments(), stateOf(event)));
    }

    private Json[] stateOf(EventFile.Event event) {
        Json[] values = new Json[spec.variables.size()];
        for (int i = 0; event.state() != null && i < event.state().keys().length; i++) {
            values[spec.variables.get(event.state().keys()[i].text())] = event.state().values()[i];
        }
        return values;
    }
}
