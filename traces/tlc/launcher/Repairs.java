package purgelab;

import java.io.IOException;
import java.io.InputStream;
import java.lang.classfile.ClassBuilder;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.Label;
import java.lang.classfile.Opcode;
import java.lang.classfile.instruction.FieldInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.LoadInstruction;
import java.lang.classfile.instruction.TypeCheckInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDescs;
import java.lang.constant.MethodTypeDesc;
import java.lang.invoke.MethodHandles;
import java.util.List;

/**
 * Corrects the methods of TLC that make it miss a violation. It changes their classes in memory, so it must run before
 * TLC does. A build that has the fixes gives the same verdicts as before.
 */
final class Repairs {
    private static final ClassDesc VALUE = ClassDesc.of("tlc2.value.impl.Value");
    private static final ClassDesc LAZY_SET = ClassDesc.of("tlc2.value.impl.SetPredValue");
    private static final ClassDesc LAZY_FUNCTION = ClassDesc.of("tlc2.value.impl.FcnLambdaValue");
    private static final ClassDesc EXCEPTS = ClassDesc.of("tlc2.value.impl.ValueExcept").arrayType();
    private static final MethodTypeDesc CONVERSION = MethodTypeDesc.of(VALUE);

    /** The method that UseTheExcept adds to the class of lazy functions. */
    private static final String WITHOUT_EXCEPT = "isLazyWithoutExcept";
    private static final MethodTypeDesc TEST = MethodTypeDesc.of(ConstantDescs.CD_boolean, ConstantDescs.CD_Object);

    private static final ClassLoader LOADER = Repairs.class.getClassLoader();
    private static final ClassFile FILES =
            ClassFile.of(ClassFile.ClassHierarchyResolverOption.of(ClassHierarchyResolver.ofResourceParsing(LOADER).cached()));

    /** An exception ends the JVM, because TLC's verdict could be wrong without the repairs. */
    static void apply() throws IOException, ReflectiveOperationException {
        Class<?> values = neighbour("tlc2.value.impl.ValueExcept");
        repair(values, "SetPredValue", inMethods(new WriteTheElements(), "write"));
        repair(values, "FcnLambdaValue", inMethods(new WriteTheElements(), "write"), inMethods(new ConvertWithTheExcept(), "toTuple"),
                inMethods(new KeepTheExcept(), "toFcnRcd"), ClassTransform.endHandler(UseTheExcept::addTest));

        Class<?> liveness = neighbour("tlc2.tool.liveness.LiveException");
        repair(liveness, "TableauNodePtrTable", inMethods(new LookUpWithoutGrowing(), "getLoc"));
        repair(liveness, "LiveCheck1", inMethods(new CheckTheNewState(), "constructBEGraph"));
        repair(liveness, "Liveness", inMethods(new UseTheExcept(), "astToLiveAppl"));

        repair(neighbour("tlc2.tool.impl.ActionItemList"), "Tool",
                inMethods(new UseTheExcept(), "getInitStatesAppl", "getNextStatesApplSwitch", "enabledApplImpl"),
                inMethods(new AskBeforeSplitting(), ConstantDescs.INIT_NAME));
    }

    /** Returns a class that needs no repair. Only such a class can define others in its package. */
    private static Class<?> neighbour(String name) throws ClassNotFoundException {
        return Class.forName(name, false, LOADER);
    }

    private static ClassTransform inMethods(CodeTransform change, String... names) {
        List<String> chosen = List.of(names);
        return ClassTransform.transformingMethodBodies(m -> chosen.contains(m.methodName().stringValue()), change);
    }

    private static void repair(Class<?> neighbour, String name, ClassTransform... changes) throws IOException, ReflectiveOperationException {
        byte[] bytes;
        try (InputStream in = LOADER.getResourceAsStream(neighbour.getPackageName().replace('.', '/') + "/" + name + ".class")) {
            if (in == null) {
                return; // this build does not have the faulty class
            }
            bytes = in.readAllBytes();
        }
        for (ClassTransform change : changes) { // andThen would apply two changes only to the methods that both choose
            bytes = FILES.transformClass(FILES.parse(bytes), change);
        }
        MethodHandles.privateLookupIn(neighbour, MethodHandles.lookup()).defineClass(bytes);
    }

    private static boolean calls(CodeElement element, String method) {
        return element instanceof InvokeInstruction call && call.name().equalsString(method);
    }

    /** This changes no verdict; see Splitting. */
    private static final class AskBeforeSplitting implements CodeTransform {
        private static final ClassDesc ACTION = ClassDesc.of("tlc2.tool.Action");

        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            code.with(element);
            if (calls(element, "getNextStateSpec")) {
                code.invokestatic(ClassDesc.of("purgelab.Splitting"), "relation", MethodTypeDesc.of(ACTION, ACTION));
            }
        }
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

    /**
     * A value that a view omits may still be lazy when its state is written to disk. TLC then writes a set without its
     * filter, or fails on a function (tlaplus issue 1487). This enumerates the value first.
     */
    private static final class WriteTheElements implements CodeTransform {
        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            if (element instanceof FieldInstruction read && read.opcode() == Opcode.GETFIELD && read.name().equalsString("inVal")) {
                code.invokevirtual(LAZY_SET, "toSetEnum", CONVERSION);
            } else if (element instanceof FieldInstruction read && read.opcode() == Opcode.GETFIELD && read.name().equalsString("fcnRcd")) {
                code.invokevirtual(LAZY_FUNCTION, "toFcnRcd", CONVERSION).checkcast(read.typeSymbol());
            } else {
                code.with(element);
            }
        }
    }

    /**
     * If f[x] is a whole guard or temporal operand and f is lazy, TLC evaluates the body of f, and ignores an EXCEPT
     * (tlaplus issue 1515). This takes a function with an EXCEPT down the path of all other functions, which applies it.
     */
    private static final class UseTheExcept implements CodeTransform {
        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            if (element instanceof TypeCheckInstruction check && check.opcode() == Opcode.INSTANCEOF
                    && check.type().asInternalName().endsWith("FcnLambdaValue")) {
                code.invokestatic(LAZY_FUNCTION, WITHOUT_EXCEPT, TEST);
            } else {
                code.with(element);
            }
        }

        /** Adds the static method: return o instanceof FcnLambdaValue f && f.excepts == null. */
        static void addTest(ClassBuilder lazyFunction) {
            lazyFunction.withMethodBody(WITHOUT_EXCEPT, TEST, ClassFile.ACC_PUBLIC | ClassFile.ACC_STATIC, code -> {
                Label no = code.newLabel();
                code.aload(0).instanceOf(LAZY_FUNCTION).ifeq(no);
                code.aload(0).checkcast(LAZY_FUNCTION).getfield(LAZY_FUNCTION, "excepts", EXCEPTS).ifnonnull(no);
                code.iconst_1().ireturn();
                code.labelBinding(no).iconst_0().ireturn();
            });
        }
    }

    /**
     * TLC also ignores the EXCEPT when it takes a lazy function for a sequence, as in Head(f) (tlaplus issue
     * 1145). This enumerates such a function first.
     */
    private static final class ConvertWithTheExcept implements CodeTransform {
        @Override
        public void atStart(CodeBuilder code) {
            Label original = code.newLabel();
            code.aload(0).getfield(LAZY_FUNCTION, "excepts", EXCEPTS).ifnull(original);
            code.aload(0).invokevirtual(LAZY_FUNCTION, "toFcnRcd", CONVERSION).invokevirtual(VALUE, "toTuple", CONVERSION).areturn();
            code.labelBinding(original);
        }

        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            code.with(element);
        }
    }

    /**
     * Enumerating a function uses up the path of its EXCEPT, which other functions may share (tlaplus issue 1302). This
     * gives it a copy.
     */
    private static final class KeepTheExcept implements CodeTransform {
        @Override
        public void accept(CodeBuilder code, CodeElement element) {
            if (calls(element, "takeExcept")) {
                code.invokestatic(ClassDesc.of("purgelab.Excepts"), "copy", MethodTypeDesc.of(EXCEPTS, EXCEPTS));
            }
            code.with(element);
        }
    }
}
