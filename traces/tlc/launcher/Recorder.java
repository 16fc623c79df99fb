package purgelab;

import java.io.PrintStream;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import tlc2.output.MP;
import tlc2.output.MPRecorder;
import util.ToolIO;

/** Subscribes to TLC's messages. TLC expects a subclass of MPRecorder until release 1.7.4, and an interface from 1.8.0. */
final class Recorder {
    /** The listener gets the code and the details of each message. */
    static void install(BiConsumer<Integer, Object[]> listener) throws ReflectiveOperationException {
        for (Method setter : MP.class.getMethods()) {
            if (setter.getName().equals("setRecorder")) {
                Class<?> type = setter.getParameterTypes()[0];
                setter.invoke(null, type.isInterface() ? implementation(type, listener) : new Subclass(listener));
                return;
            }
        }
        throw new NoSuchMethodException("MP.setRecorder");
    }

    /** Passes the text of the next message to a reader, and prints it as usual. */
    static void readNextMessage(Consumer<String> reader) {
        PrintStream usual = ToolIO.out;
        ToolIO.out = new PrintStream(usual) {
            @Override
            public void println(String text) {
                ToolIO.out = usual;
                reader.accept(text);
                usual.println(text);
            }
        };
    }

    private static Object implementation(Class<?> type, BiConsumer<Integer, Object[]> listener) {
        return Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, args) -> {
            if (method.getDeclaringClass() == Object.class) {
                return method.invoke(listener, args);
            }
            listener.accept((Integer) args[0], (Object[]) args[1]);
            return null;
        });
    }

    private static final class Subclass extends MPRecorder {
        private final BiConsumer<Integer, Object[]> listener;

        Subclass(BiConsumer<Integer, Object[]> listener) {
            this.listener = listener;
        }

        @Override
        public void record(int code, Object... details) {
            listener.accept(code, details);
        }
    }
}
