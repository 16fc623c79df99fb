package purgelab;

import java.util.List;
import tlc2.tool.TLCState;

/** A sequence of states. Unless it is finite, the state at loopStart follows the last one, for ever. */
record Behaviour(List<TLCState> states, int loopStart) {
    static final int FINITE = -1;

    boolean finite() {
        return loopStart == FINITE;
    }

    /** Reports whether the behaviour repeats several states, and does not merely stay in its last one. */
    boolean cycles() {
        return !finite() && loopStart < last();
    }

    int last() {
        return states.size() - 1;
    }

    /** Returns the index of the state after state i, or FINITE if there is none. */
    int after(int i) {
        return i < last() ? i + 1 : loopStart;
    }

    /** Returns the lowest index of the states that occur from state i on. */
    int firstFrom(int i) {
        return finite() ? i : Math.min(i, loopStart);
    }
}
