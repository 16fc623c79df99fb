package purgelab;

import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import tla2sany.configuration.Configuration;
import tla2sany.semantic.BuiltInLevel;
import tla2sany.semantic.Context;
import tla2sany.semantic.Errors;
import tla2sany.semantic.SemanticNode;
import tlc2.TLCGlobals;
import tlc2.output.MP;
import tlc2.output.OutputCollector;
import tlc2.util.BufferedRandomAccessFile;
import util.UniqueString;

/**
 * A snapshot of TLC's static fields before its first run. The lists of classes come from the output of
 * javap for one build of TLC, and only that build may run in a Session.
 *
 * <p>TLC numbers strings as it first meets them, and sorts sets and records by those numbers. They
 * decide the order of a search and the outcome of a random draw, so each run must number its strings anew.
 */
final class StaticState {
    /** The classes whose constants hold such numbered strings, which must stay valid. */
    private static final String[] WITH_STRINGS = {
        "tla2sany.st.Location", "tla2sany.st.SyntaxTreeConstants", "tla2sany.parser.SyntaxTreeNode",
        "tla2sany.parser.Operator", "tla2sany.semantic.ASTConstants", "tla2sany.semantic.Generator",
        "tlc2.tool.ToolGlobals", "tlc2.tool.BuiltInOPs", "tlc2.tool.Action", "tlc2.module.TLC",
    };

    /**
     * The classes with static variables that a run changes. BufferedRandomAccessFile has a pool of buffers, which
     * holds a buffer twice once a liveness check has closed its files twice.
     */
    private static final String[] WITH_VARIABLES = {
        "tla2sany.drivers.SANY", "tla2sany.parser.TLAplusParserTokenManager", "tlc2.TLC", "tlc2.TLCGlobals",
        "tlc2.module.TLC", "tlc2.output.OutputCollector", "tlc2.tool.TLCState", "tlc2.tool.TLCStateMut",
        "tlc2.tool.TLCTrace", "tlc2.tool.liveness.LiveWorker", "tlc2.util.BufferedRandomAccessFile",
        "tlc2.value.RandomEnumerableValues", "util.ToolIO", "util.UniqueString",
    };

    private record Saved(Object owner, Field field, Object value) {}

    private final List<Saved> saved = new ArrayList<>();
    private final AtomicInteger nodeCounter;
    private final int nodes;

    /** TLC copies the flag for coverage into constants, so it must be set before any of those classes loads. */
    StaticState(boolean coverage) throws Exception {
        TLCGlobals.coverageInterval = coverage ? 1 : -1;
        for (String name : WITH_STRINGS) {
            Class.forName(name);
        }
        Configuration.ReInit();
        Context.reInit();
        Configuration.load(new Errors());
        BuiltInLevel.load();

        for (String name : WITH_VARIABLES) {
            save(Class.forName(name), null);
        }
        save(UniqueString.internTbl.getClass(), UniqueString.internTbl);
        for (UniqueString string : UniqueString.internTbl.toMap().values()) {
            save(UniqueString.class, string);
        }
        nodeCounter = (AtomicInteger) field(SemanticNode.class, "uid").get(null);
        nodes = nodeCounter.get();
    }

    /** Saves the variables of an object, or the static ones of the class if owner is null. */
    private void save(Class<?> type, Object owner) throws IllegalAccessException {
        for (Field field : type.getDeclaredFields()) {
            int modifiers = field.getModifiers();
            if (!Modifier.isFinal(modifiers) && Modifier.isStatic(modifiers) == (owner == null)) {
                field.setAccessible(true);
                saved.add(new Saved(owner, field, copy(field.get(owner))));
            }
        }
    }

    void restore() throws ReflectiveOperationException {
        // The finalizer of an earlier run's fingerprint set may be returning its buffers to the pool.
        synchronized (field(BufferedRandomAccessFile.class, "mu").get(null)) {
            for (Saved s : saved) {
                s.field.set(s.owner, copy(s.value));
                if (s.field.getDeclaringClass() == OutputCollector.class) {
                    clear(s.value);
                }
            }
        }
        nodeCounter.set(nodes);
        // The printer of messages remembers which warnings it has printed.
        Constructor<MP> printer = MP.class.getDeclaredConstructor();
        printer.setAccessible(true);
        field(MP.class, "instance").set(null, printer.newInstance());
    }

    private static Object copy(Object value) {
        return value instanceof Object[] array ? array.clone() : value;
    }

    private static void clear(Object value) {
        if (value instanceof Collection<?> collection) {
            collection.clear();
        } else if (value instanceof Map<?, ?> map) {
            map.clear();
        }
    }

    static Field field(Class<?> type, String name) throws NoSuchFieldException {
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }
}
