package purgelab;

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.LoadInstruction;
import java.lang.invoke.MethodHandles;

/**
 * Corrects two methods of TLC that make it miss the violation of a liveness property. It changes their classes in
 * memory, so it must run before TLC does. A build that has the fixes behaves as before.
 */
final class Repairs {
    private static final String LIVENESS = "tlc2.tool.liveness.";

    /** An exception ends the JVM, because TLC's verdict could be wrong without the repairs. */
    static void apply() throws IOException, ReflectiveOperationException {
        repair("TableauNodePtrTable", "getLoc", new LookUpWithoutGrowing());
        repair("LiveCheck1", "constructBEGraph", new CheckTheNewState());
    }

    private static void repair(String name, String method, CodeTransform change) throws IOException, ReflectiveOperationException {
        ClassLoader loader = Repairs.class.getClassLoader();
        byte[] original;
        try (InputStream in = loader.getResourceAsStream((LIVENESS + name).replace('.', '/') + ".class")) {
            if (in == null) {
                return; // this build does not have the faulty class
            }
            original = in.readAllBytes();
        }
        ClassFile files = ClassFile.of(ClassFile.ClassHierarchyResolverOption.of(ClassHierarchyResolver.ofResourceParsing(loader)));
        byte[] repaired = files.transformClass(files.parse(original),
                ClassTransform.transformingMethodBodies(m -> m.methodName().equalsString(method), change));
        Class<?> neighbour = Class.forName(LIVENESS + "LiveException", false, loader);
        MethodHandles.privateLookupIn(neighbour, MethodHandles.lookup()).defineClass(repaired);
    }

    private static boolean calls(CodeElement element, String method) {
        return element instanceof InvokeInstruction call && call.name().equalsString(method);
    }

    /**
     * TLC looks successors up in the table of a strongly connected component while it scans that table. If a look-up
     * enlarges the table, the scan misses states (tlaplus issue 1523). Insertions keep a quarter of the table
     * free, so a look-up ends without that.
     */
    private static final class LookUpWithoutGrowing implements CodeTransform {
        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            if (calls(element, "grow")) {
                code.pop(); // the receiver
            } else {
                code.with(element);
            }
        }
    }

    /**
     * A simulation makes a node from the fingerprint of a state, but may evaluate the node's predicates in the previous
     * state (tlaplus issue 1497). This passes them the variable whose fingerprint was taken last.
     */
    private static final class CheckTheNewState implements CodeTransform {
        private int loaded;
        private int fingerprinted;

        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            if (element instanceof LoadInstruction load) {
                loaded = load.slot();
            } else if (calls(element, "fingerPrint")) {
                fingerprinted = loaded;
            } else if (calls(element, "checkState")) {
                code.pop().aload(fingerprinted);
            }
            code.with(element);
        }
    }
}
