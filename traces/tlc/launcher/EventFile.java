package purgelab;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** Reads the events of one trace, one at a time. userspec/events.go writes the file, and describes its format. */
final class EventFile {
    /** The arguments and the state are null if they are left out. */
    record Event(int line, String action, Json arguments, Json.Members state) {}

    private static final Json TRUE = new Json.Bool(true);
    private static final Json FALSE = new Json.Bool(false);

    private final byte[] in;
    private int at;
    private final Json.Text[] texts;
    final int events;
    /** The position of the first event. */
    final int start;

    EventFile(Path file) throws IOException {
        in = Files.readAllBytes(file);
        events = number();
        texts = new Json.Text[number()];
        for (int i = 0; i < texts.length; i++) {
            int length = number();
            String text = new String(in, at, length, StandardCharsets.UTF_8);
            at += length;
            texts[i] = new Json.Text(text, value());
        }
        start = at;
    }

    int position() {
        return at;
    }

    void seek(int position) {
        at = position;
    }

    /** Returns null after the last event. */
    Event next() {
        return at < in.length ? new Event(number(), texts[number()].text(), value(), (Json.Members) value()) : null;
    }

    private Json value() {
        return switch (in[at++]) {
            case 'n' -> null;
            case 't' -> TRUE;
            case 'f' -> FALSE;
            case '0' -> new Json.Int(number());
            case '"' -> texts[number()];
            case '[' -> array();
            case '{' -> members();
            default -> throw new IllegalStateException("the file of events is damaged at byte " + at);
        };
    }

    private Json array() {
        Json[] items = new Json[size()];
        for (int i = 0; i < items.length; i++) {
            items[i] = value();
        }
        return new Json.Array(items);
    }

    private Json members() {
        Json.Text[] keys = new Json.Text[size()];
        Json[] values = new Json[keys.length];
        for (int i = 0; i < keys.length; i++) {
            keys[i] = texts[number()];
            values[i] = value();
        }
        return new Json.Members(keys, values);
    }

    private int size() {
        return in[at++] << 24 | (in[at++] & 0xff) << 16 | (in[at++] & 0xff) << 8 | in[at++] & 0xff;
    }

    private int number() {
        int n = 0;
        for (int shift = 0; ; shift += 7) {
            byte b = in[at++];
            n |= (b & 0x7f) << shift;
            if (b >= 0) {
                return n;
            }
        }
    }
}
