package purgelab;

import java.util.Map;
import java.util.function.Consumer;
import tla2sany.semantic.SemanticNode;
import tlc2.tool.impl.CallStackTool;
import tlc2.tool.impl.Tool;

/** An expression for which TLC finds no value. `repeat` evaluates it again with another tool. */
record EvaluationError(SemanticNode node, RuntimeException cause, Consumer<Tool> repeat) {
    static boolean isAssertion(RuntimeException e) {
        return message(e).contains("The first argument of Assert evaluated to FALSE");
    }

    static String message(RuntimeException e) {
        String text = e.getMessage() == null ? e.toString() : e.getMessage();
        return text.replaceAll("@!@!@(START|END)MSG \\S+ @!@!@", "").strip();
    }

    Map<String, Object> describe(Tool tool) {
        return Map.of("Span", Condition.span(node), "Message", message(cause), "Stack", stack(tool));
    }

    /** Returns the places of the nested expressions that TLC was evaluating, or "". */
    private String stack(Tool tool) {
        Tool tracing = new CallStackTool(tool);
        try {
            repeat.accept(tracing);
            return "";
        } catch (RuntimeException again) {
            return tracing.toString();
        }
    }
}
