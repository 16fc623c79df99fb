package purgelab;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import tlc2.tool.TLCState;

/** A state in which the specification can be after some events of a trace, with one behaviour that leads to it. */
final class Candidate {
    /** The first check that a behaviour fails. `history` ends with the state that fails it. */
    record Violation(Specification.Check check, List<Candidate> history) {}

    /** The number of events for which a candidate keeps its earlier states, to show them. */
    static final int HISTORY = 20;

    final TLCState state;
    /** The call that has led to the state; null for an initial state. */
    final Steps.Call call;
    /** The index and the line of the step's event. A silent step has those of the next event. */
    final int event;
    final int line;
    final boolean silent;
    /** The number of silent steps in the behaviour, and the ids of its actions. */
    final int silentSteps;
    final BitSet occurred;

    /** Null if the behaviour passes all checks. */
    Violation violation;
    private Candidate parent;
    private long fingerprint;

    /** The parent is null for an initial state. */
    Candidate(ActionTable table, Candidate parent, Steps.Step step, int event, int line, boolean silent) {
        this.parent = parent;
        this.state = step.state();
        this.call = step.named();
        this.event = event;
        this.line = line;
        this.silent = silent;
        violation = parent == null ? null : parent.violation;
        silentSteps = parent == null ? 0 : parent.silentSteps + (silent ? 1 : 0);
        BitSet actions = parent == null ? new BitSet() : parent.occurred;
        for (Steps.Call c = step.calls(); c != null; c = c.earlier()) {
            int id = table.idOf(c.name());
            if (!actions.get(id)) {
                actions = (BitSet) actions.clone();
                actions.set(id);
            }
        }
        occurred = actions;
    }

    /** Identifies the state, and whether the behaviour has a violation. */
    long key() {
        if (fingerprint == 0) {
            fingerprint = state.fingerPrint();
        }
        return fingerprint + (violation == null ? 0 : 1);
    }

    /** Returns null for an initial state, or if the earlier state is forgotten. */
    TLCState before() {
        return parent == null ? null : parent.state;
    }

    /** Returns the latest states of the behaviour, the oldest first. */
    List<Candidate> history() {
        List<Candidate> list = new ArrayList<>();
        for (Candidate c = this; c != null && c.event >= event - HISTORY; c = c.parent) {
            list.add(c);
        }
        return list.reversed();
    }

    /** Drops the states that history does not return, so that memory does not grow with the trace. */
    void forget() {
        Candidate oldest = history().get(0);
        oldest.parent = null;
    }
}
