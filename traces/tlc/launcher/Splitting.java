package purgelab;

import tlc2.tool.Action;

/**
 * As TLC loads a model, it splits the next-state relation into one action for each value of its quantifiers. The validation
 * of traces needs none of those, and its bounds may give billions. Repairs makes TLC ask this class what to split.
 */
public final class Splitting {
    static boolean enabled = true;

    public static Action relation(Action next) {
        return enabled ? next : null;
    }
}
