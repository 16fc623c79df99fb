package purgelab;

import java.io.IOException;
import java.net.ServerSocket;
import java.net.Socket;
import java.rmi.server.RMISocketFactory;
import java.util.concurrent.locks.LockSupport;

/**
 * Runs TLC once, with TLC's own arguments, and without a listening socket. To check a model, it needs nothing of
 * TLC but its main method, so it works with any build.
 */
public final class Launcher {
    /** The system property that holds the request for Counterexample.explain. */
    static final String EXPLAIN = "purgelab.explain";

    public static void main(String[] args) throws Exception {
        disableNetwork();
        Repairs.apply();
        if (args.length > 0 && args[0].equals(TraceValidation.FLAG)) {
            System.exit(TraceValidation.run(args));
        }
        String formulas = System.getProperty(EXPLAIN, "");
        if (!formulas.isEmpty()) {
            explainAtExit(formulas);
        }
        tlc2.TLC.main(args);
    }

    private static void explainAtExit(String formulas) {
        try {
            Counterexample counterexample = Counterexample.record();
            Runtime.getRuntime().addShutdownHook(new Thread(() -> counterexample.explain(formulas)));
        } catch (LinkageError | ReflectiveOperationException e) {
            Messages.unexplained("this build of TLC is not supported");
        }
    }

    /**
     * TLC's fingerprint set is a remote object even in a local run, and RMI would listen for calls to it
     * on every interface. TLC has no option against that.
     */
    static void disableNetwork() throws IOException {
        System.setProperty("java.rmi.server.hostname", "127.0.0.1"); // saves a DNS lookup
        RMISocketFactory.setSocketFactory(new NoSockets());
    }

    private static final class NoSockets extends RMISocketFactory {
        @Override
        public Socket createSocket(String host, int port) throws IOException {
            throw new IOException("purgelab runs TLC without a network");
        }

        @Override
        public ServerSocket createServerSocket(int port) throws IOException {
            return new UnboundSocket();
        }
    }

    private static final class UnboundSocket extends ServerSocket {
        UnboundSocket() throws IOException {}

        /** RMI rejects the port -1 of an unbound socket. */
        @Override
        public int getLocalPort() {
            return 1;
        }

        @Override
        public Socket accept() {
            while (true) {
                LockSupport.park();
            }
        }
    }
}
