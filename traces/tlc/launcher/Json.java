package purgelab;

import java.util.Arrays;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** A value that a trace has logged. Its toString is JSON. */
sealed interface Json {
    /** Reports whether the value can fail to match because of its content. An object without members cannot. */
    default boolean compares() {
        return true;
    }

    record Int(int value) implements Json {
        @Override
        public String toString() {
            return Integer.toString(value);
        }
    }

    record Bool(boolean value) implements Json {
        @Override
        public String toString() {
            return Boolean.toString(value);
        }
    }

    /** @param asKey the value that the key of an object spells, such as 1 for "1", or null */
    record Text(String text, Json asKey) implements Json {
        @Override
        public String toString() {
            return '"' + text.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
        }
    }

    /** An item is null only among the arguments of an event, where it is left out. */
    record Array(Json[] items) implements Json {
        @Override
        public String toString() {
            return Arrays.stream(items).map(String::valueOf).collect(Collectors.joining(",", "[", "]"));
        }
    }

    record Members(Text[] keys, Json[] values) implements Json {
        @Override
        public boolean compares() {
            for (Json value : values) {
                if (value.compares()) {
                    return true;
                }
            }
            return false;
        }

        @Override
        public String toString() {
            return IntStream.range(0, keys.length).mapToObj(i -> keys[i] + ":" + values[i]).collect(Collectors.joining(",", "{", "}"));
        }
    }
}
