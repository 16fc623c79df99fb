import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.StringValue;
import tlc2.value.impl.TupleValue;
import tlc2.value.impl.Value;
import util.UniqueString;

/** Reads the benchmark's trace for TraceGateway.tla. It checks nothing, and knows no white space and no escapes. */
public final class Json {
    private String text;
    private int at;

    public static Value ndJsonDeserialize(StringValue file) throws IOException {
        List<Value> events = new ArrayList<>();
        Json reader = new Json();
        for (String line : Files.readAllLines(Path.of(file.val.toString()))) {
            reader.text = line;
            reader.at = 0;
            events.add(reader.value());
        }
        return new TupleValue(events.toArray(new Value[0]));
    }

    private Value value() {
        int start = at;
        char first = text.charAt(at++);
        if (first == '"') {
            at = text.indexOf('"', at) + 1;
            return new StringValue(text.substring(start + 1, at - 1));
        } else if (first != '{' && first != '[') {
            while (Character.isDigit(text.charAt(at))) {
                at++;
            }
            return IntValue.gen(Integer.parseInt(text, start, at, 10));
        }
        List<UniqueString> names = new ArrayList<>();
        List<Value> items = new ArrayList<>();
        while (text.charAt(at) != '}' && text.charAt(at) != ']') {
            at += items.isEmpty() ? 0 : 1; // the comma
            if (first == '{') {
                names.add(((StringValue) value()).val);
                at++; // the colon
            }
            items.add(value());
        }
        at++;
        Value[] values = items.toArray(new Value[0]);
        return first == '[' ? new TupleValue(values) : new RecordValue(names.toArray(new UniqueString[0]), values, false);
    }
}
