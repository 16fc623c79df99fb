package purgelab;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads the events of one trace, one at a time. events.go writes the file, and describes its format. */
final class EventFile {
    /** The arguments and the state are null if they are left out. */
    record Event(int line, String action, Json arguments, Json.Members state) {}

    private static final Json TRUE = new Json.Bool(true);
    private static final Json FALSE = new Json.Bool(false);

    private final ByteBuffer in;
    private final Json.Text[] texts;
    final int events;
    /** The position of the first event. */
    final int start;

    EventFile(Path file) throws IOException {
        in = ByteBuffer.wrap(Files.readAllBytes(file));
        events = number();
        texts = new Json.Text[number()];
        for (int i = 0; i < texts.length; i++) {
            byte[] text = new byte[number()];
            in.get(text);
            texts[i] = new Json.Text(new String(text, StandardCharsets.UTF_8), value());
        }
        start = in.position();
    }

    int position() {
        return in.position();
    }

    void seek(int position) {
        in.position(position);
    }

    /** Returns null after the last event. */
    Event next() {
        return in.hasRemaining() ? new Event(number(), texts[number()].text(), value(), (Json.Members) value()) : null;
    }

    private Json value() {
        return switch (in.get()) {
            case 'n' -> null;
            case 't' -> TRUE;
            case 'f' -> FALSE;
            case '0' -> new Json.Int(number());
            case '"' -> texts[number()];
            case '[' -> array();
            case '{' -> members();
            default -> throw new IllegalStateException("the file of events is damaged at byte " + in.position());
        };
    }

    private Json array() {
        Json[] items = new Json[in.getInt()];
        for (int i = 0; i < items.length; i++) {
            items[i] = value();
        }
        return new Json.Array(items);
    }

    private Json members() {
        Json.Text[] keys = new Json.Text[in.getInt()];
        Json[] values = new Json[keys.length];
        for (int i = 0; i < keys.length; i++) {
            keys[i] = texts[number()];
            values[i] = value();
        }
        return new Json.Members(keys, values);
    }

    private int number() {
        int n = 0;
        for (int shift = 0; ; shift += 7) {
            byte b = in.get();
            n |= (b & 0x7f) << shift;
            if (b >= 0) {
                return n;
            }
        }
    }
}
