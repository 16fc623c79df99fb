package purgelab;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import tlc2.TLC;
import tlc2.output.EC;
import tlc2.output.MP;
import tlc2.tool.impl.FastTool;
import tlc2.tool.impl.SpecProcessor;
import tlc2.tool.impl.Tool;
import tlc2.util.FP64;
import tlc2.value.RandomEnumerableValues;
import util.Assert;
import util.SimpleFilenameToStream;

/**
 * Validates traces against any module, with TLC's parser and evaluator. It prints one result for each trace. The arguments are:
 *
 * <pre>
 * -validate, directory, number of traces, silent actions with commas, most silent steps, most states,
 *     definitions not to evaluate in advance with commas, TLC's arguments...
 * </pre>
 *
 * The files in the directory are named 0, 1 and so on. TLC's arguments end with the configuration and the module.
 */
final class TraceValidation {
    static final String FLAG = "-validate";
    private static final int OWN_ARGUMENTS = 7;

    /** Returns an exit code of TLC. */
    static int run(String[] args) {
        if (!new TLC().handleParameters(Arrays.copyOfRange(args, OWN_ARGUMENTS, args.length))) {
            return 1;
        }
        int code;
        try {
            code = validate(args);
        } catch (Assert.TLCRuntimeException e) {
            code = MP.printTLCRuntimeException(e);
        } catch (StackOverflowError e) {
            code = MP.printError(EC.SYSTEM_STACK_OVERFLOW, e);
        } catch (OutOfMemoryError e) {
            code = MP.printError(EC.SYSTEM_OUT_OF_MEMORY, e);
        } catch (LinkageError | ReflectiveOperationException e) {
            code = MP.printError(EC.GENERAL, "this build of TLC cannot validate traces; unset TLA2TOOLS_JAR (" + e + ")");
        } catch (IOException | RuntimeException e) {
            code = MP.printError(EC.GENERAL, e);
        }
        MP.flush();
        return EC.ExitStatus.errorConstantToExitStatus(code);
    }

    private static int validate(String[] args) throws IOException, ReflectiveOperationException {
        FP64.Init(0);
        RandomEnumerableValues.setSeed(0);
        String module = args[args.length - 1].replaceFirst("\\.tla$", "");
        String config = args[args.length - 2].replaceFirst("\\.cfg$", "");
        Tool tool = load(module, config, List.of(args[6].split(",")));
        int code = tool.checkAssumptions();
        if (code != EC.NO_ERROR) {
            return code;
        } else if (tool.getNextStateSpec() == null || tool.getInitStateSpec().size() == 0) {
            return MP.printError(tool.getNextStateSpec() == null ? EC.TLC_CONFIG_MISSING_NEXT : EC.TLC_CONFIG_MISSING_INIT);
        }
        Specification spec = new Specification(tool);
        List<String> silent = args[3].isEmpty() ? List.of() : List.of(args[3].split(","));
        TraceSearch.Settings settings = new TraceSearch.Settings(silent, Integer.parseInt(args[4]), Integer.parseInt(args[5]));
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            Map<String, Object> result = new LinkedHashMap<>();
            try {
                silent.forEach(action -> TraceEvents.checkAction(spec, action, 0));
                validate(spec, settings, new EventFile(Path.of(args[1], Integer.toString(i))), result);
            } catch (TraceEvents.UnknownName e) {
                result.put("Unknown", e.description);
            }
            Messages.traceResult(result);
        }
        return EC.NO_ERROR;
    }

    /** TLC computes every constant definition as it loads a module, even the permutations of a SYMMETRY that is not used. */
    @SuppressWarnings("unchecked")
    private static Tool load(String module, String config, List<String> lazy) throws ReflectiveOperationException {
        Set<String> vetoed = (Set<String>) StaticState.field(SpecProcessor.class, "vetos").get(null);
        List<String> added = lazy.stream().filter(name -> !vetoed.contains(name)).toList();
        vetoed.addAll(added);
        Splitting.enabled = false;
        try {
            return new FastTool(module, config, new SimpleFilenameToStream());
        } finally {
            Splitting.enabled = true;
            added.forEach(vetoed::remove);
        }
    }

    private static void validate(Specification spec, TraceSearch.Settings settings, EventFile file, Map<String, Object> result) {
        result.put("Actions", spec.actions.listed);
        TraceEvents trace = new TraceEvents(spec, file);
        result.putAll(new TraceSearch(spec, settings, trace).run());
        result.put("Steps", trace.steps);
        result.put("Uncompared", List.copyOf(trace.uncompared));
        result.put("Compares", trace.compares());
        result.put("Temporal", List.of(spec.tool.getImpliedTemporalNames()));
        String random = spec.vocabulary().random;
        if (random != null) {
            result.put("Random", random);
        }
    }
}
