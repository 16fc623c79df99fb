package purgelab;

import java.util.Map;
import tla2sany.semantic.SemanticNode;

/** An expression for which TLC finds no value. */
record EvaluationError(SemanticNode node, RuntimeException cause) {
    boolean isAssertion() {
        return message().contains("The first argument of Assert evaluated to FALSE");
    }

    String message() {
        String text = cause.getMessage() == null ? cause.toString() : cause.getMessage();
        return text.replaceAll("@!@!@(START|END)MSG \\S+ @!@!@", "").strip();
    }

    Map<String, Object> describe() {
        return Map.of("Span", Condition.span(node), "Message", message());
    }
}
