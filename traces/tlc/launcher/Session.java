package purgelab;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import tlc2.TLC;
import tlc2.output.EC;
import util.SimpleFilenameToStream;
import util.ToolIO;

/**
 * Runs TLC many times in one JVM, so that later runs use the code that Java has already compiled.
 *
 * <p>A request on standard input is a count of strings, and then each string as its length and its UTF-8
 * bytes. Numbers have 32 bits and are big-endian. The strings are one of:
 *
 * <pre>
 * check, working directory, search path of modules, what to explain, TLC's arguments...
 * parse, working directory, search path of modules, module, file for the SyntaxTree
 * </pre>
 *
 * The output of each request ends with a line that holds END and an exit code. The JVM halts when its input
 * ends, even during a run.
 */
public final class Session {
    private static final String END = "@!@!@EXIT ";

    /** The stack size of the thread that calls TLC, as -Xss gives it to TLC's own threads. */
    private static final long STACK_BYTES = 16 << 20;

    /** The only argument is "true" if all runs measure coverage, and "false" if none does. */
    public static void main(String[] args) throws Exception {
        Launcher.disableNetwork();
        Repairs.apply();
        StaticState initial = new StaticState(Boolean.parseBoolean(args[0]));
        BlockingQueue<String[]> requests = new LinkedBlockingQueue<>();
        new Thread(() -> read(requests)).start();
        while (true) {
            String[] request = requests.take();
            initial.restore();
            // TLC keeps its random generator in a thread-local variable, so each run gets a new thread.
            Thread run = new Thread(null, () -> run(request), "main", STACK_BYTES);
            run.start();
            run.join();
        }
    }

    private static void read(BlockingQueue<String[]> requests) {
        try (DataInputStream in = new DataInputStream(new BufferedInputStream(System.in))) {
            while (true) {
                String[] request = new String[in.readInt()];
                for (int i = 0; i < request.length; i++) {
                    request[i] = new String(in.readNBytes(in.readInt()), StandardCharsets.UTF_8);
                }
                requests.add(request);
            }
        } catch (IOException end) {
            Runtime.getRuntime().halt(0);
        }
    }

    private static void run(String[] request) {
        try {
            ToolIO.setUserDir(request[1]);
            System.setProperty("TLA-Library", request[2]);
            int code = request[0].equals("parse") ? SyntaxTree.export(request[3], request[4])
                    : check(request[3], Arrays.copyOfRange(request, 4, request.length));
            System.out.println(END + code);
            System.out.flush();
        } catch (Throwable e) {
            System.err.println("Exception in thread \"main\" " + e);
            Runtime.getRuntime().halt(1);
        }
    }

    private static int check(String formulas, String[] arguments) throws ReflectiveOperationException {
        if (arguments[0].equals(TraceValidation.FLAG)) {
            return TraceValidation.run(arguments);
        }
        Counterexample counterexample = Counterexample.record();
        TLC tlc = new TLC();
        if (!tlc.handleParameters(arguments)) {
            return 1;
        }
        tlc.setResolver(new SimpleFilenameToStream());
        int result = tlc.process();
        if (!formulas.isEmpty()) {
            counterexample.explain(formulas);
        }
        return EC.ExitStatus.errorConstantToExitStatus(result);
    }
}
