package purgelab;

import java.util.List;
import java.util.Map;

/** Prints the launcher's messages in the frames of TLC's -tool mode. See failure.go for their reader. */
final class Messages {
    private static final int FAILURE = 9001;
    private static final int STEP_NAMES = 9002;
    private static final int REVISED_TRACE = 9003;
    private static final int TRACE_RESULT = 9004;
    private static final int TRACE_PROGRESS = 9005;

    static void unexplained(String why) {
        failure(Map.of("Problem", why));
    }

    static void failure(Map<String, ?> failure) {
        print(FAILURE, failure);
    }

    static void stepNames(List<?> names) {
        print(STEP_NAMES, names);
    }

    /** Replaces the counterexample that TLC has printed, except for its first states. */
    static void revisedTrace(Behaviour behaviour, int kept) {
        List<String> states = behaviour.states().stream().skip(kept).map(Object::toString).toList();
        print(REVISED_TRACE, Map.of("Kept", kept, "States", states, "Back", behaviour.cycles() ? behaviour.loopStart() + 1 : 0));
    }

    static void traceResult(Map<String, ?> result) {
        print(TRACE_RESULT, result);
    }

    static void traceProgress(int events) {
        print(TRACE_PROGRESS, events);
    }

    private static void print(int number, Object value) {
        StringBuilder text = new StringBuilder("@!@!@STARTMSG " + number + ":0 @!@!@\n");
        appendJson(text, value);
        System.out.println(text.append("\n@!@!@ENDMSG " + number + " @!@!@"));
        System.out.flush();
    }

    private static void appendJson(StringBuilder out, Object value) {
        String separator = "";
        if (value instanceof Map<?, ?> map) {
            out.append('{');
            for (Map.Entry<?, ?> entry : map.entrySet()) {
                appendJson(out.append(separator), entry.getKey());
                appendJson(out.append(':'), entry.getValue());
                separator = ",";
            }
            out.append('}');
        } else if (value instanceof List<?> list) {
            out.append('[');
            for (Object item : list) {
                appendJson(out.append(separator), item);
                separator = ",";
            }
            out.append(']');
        } else if (value instanceof String text) {
            out.append('"');
            for (char c : text.toCharArray()) {
                boolean plain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
                out.append(plain ? String.valueOf(c) : String.format("\\u%04x", (int) c));
            }
            out.append('"');
        } else {
            out.append(value);
        }
    }
}
