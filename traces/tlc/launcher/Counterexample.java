package purgelab;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tla2sany.semantic.OpDefNode;
import tlc2.TLCGlobals;
import tlc2.output.EC;
import tlc2.tool.StateVec;
import tlc2.tool.TLCState;
import tlc2.tool.TLCStateInfo;
import tlc2.tool.impl.Tool;

/** Collects the states of the counterexample that TLC prints, and explains why it violates a formula. */
final class Counterexample {
    private static final String NAME_STEPS = "-steps";
    private static final String SHORTEN = "-shorten";
    private static final Pattern BACK_TO_STATE = Pattern.compile("(\\d+): Back to state");

    private final List<TLCState> states = new ArrayList<>();
    private int loopStart = Behaviour.FINITE;
    private int violation; // the code of TLC's message, or 0
    private String reported = ""; // the name in that message

    static Counterexample record() throws ReflectiveOperationException {
        Counterexample counterexample = new Counterexample();
        Recorder.install(counterexample::receive);
        return counterexample;
    }

    private void receive(int code, Object[] details) {
        switch (code) {
            case EC.TLC_INVARIANT_VIOLATED_INITIAL, EC.TLC_PROPERTY_VIOLATED_INITIAL, EC.TLC_INVARIANT_VIOLATED_BEHAVIOR,
                    EC.TLC_ACTION_PROPERTY_VIOLATED_BEHAVIOR, EC.TLC_TEMPORAL_PROPERTY_VIOLATED, EC.TLC_DEADLOCK_REACHED -> {
                violation = code;
                reported = details != null && details.length > 0 ? String.valueOf(details[0]) : "";
            }
            case EC.TLC_STATE_PRINT2 -> states.add(((TLCStateInfo) details[0]).state);
            case EC.TLC_STATE_PRINT3 -> loopStart = states.size() - 1;
            case EC.TLC_BACK_TO_STATE -> noteLoop((Integer) details[1]);
            default -> {}
        }
    }

    /** Notes the number of the state to which a loop goes back. TLC 1.7.4 gives -1, and has it only in the text. */
    private void noteLoop(int number) {
        if (number > 0) {
            loopStart = number - 1;
            return;
        }
        Recorder.readNextMessage(text -> {
            Matcher line = BACK_TO_STATE.matcher(text);
            loopStart = line.find() ? Integer.parseInt(line.group(1)) - 1 : Behaviour.FINITE;
        });
    }

    /**
     * Prints why the counterexample violates one of the formulas that a request names. The words of the
     * request are "[]Name" for an invariant, "Name" for a temporal property, NAME_STEPS and SHORTEN.
     */
    void explain(String request) {
        if (violation == 0) {
            return;
        }
        List<String> words = new ArrayList<>(List.of(request.split(" ")));
        boolean nameSteps = words.remove(NAME_STEPS);
        // A breadth-first search gives a shortest counterexample, unless it ends in a loop.
        boolean shorten = words.remove(SHORTEN) && (TLCGlobals.simulator != null || loopStart != Behaviour.FINITE);
        try {
            Tool tool = Evaluator.runningTool();
            Behaviour shown = new Behaviour(states, loopStart);
            if (endsWithStep(tool)) {
                shown = explain(tool, suspects(words), shown, shorten);
            } else {
                Messages.unexplained("the last two states that TLC printed are not a step of the model");
            }
            if (nameSteps && !states.isEmpty()) {
                Messages.stepNames(StepNames.of(tool, shown.cycles() ? withClosingStep(tool, shown) : shown));
            }
        } catch (LinkageError e) {
            Messages.unexplained("this build of TLC is not supported");
        } catch (RuntimeException | StackOverflowError e) {
            Messages.unexplained(e.toString());
        }
    }

    /** Returns the formulas that TLC's message can mean. It does not name a liveness property or a refinement. */
    private List<String> suspects(List<String> formulas) {
        boolean invariant = violation == EC.TLC_INVARIANT_VIOLATED_INITIAL || violation == EC.TLC_INVARIANT_VIOLATED_BEHAVIOR;
        for (String name : List.of("[]" + reported, reported)) {
            if (formulas.contains(name)) {
                return List.of(name);
            }
        }
        formulas.removeIf(name -> violation == EC.TLC_DEADLOCK_REACHED || name.startsWith("[]") != invariant);
        return formulas;
    }

    /** Returns the counterexample to show, which is the printed one unless that has been shortened. */
    private Behaviour explain(Tool tool, List<String> formulas, Behaviour printed, boolean shorten) {
        for (Behaviour behaviour : candidates(tool)) {
            for (String formula : formulas) {
                String name = formula.replace("[]", "");
                OpDefNode definition = tool.getSpecProcessor().getRootModule().getOpDef(name);
                Function<Behaviour, Finding> check = b -> new Explainer(tool, b).formula(definition, formula.startsWith("[]"));
                Finding finding = check.apply(behaviour);
                if (!finding.fails()) {
                    continue;
                }
                Behaviour shown = shorten ? shortened(tool, printed, b -> check.apply(b).fails()) : printed;
                if (shown != printed) {
                    Messages.revisedTrace(shown, 1);
                    finding = check.apply(shown);
                }
                Messages.failure(Map.of("Formula", name, "Conditions", finding.describe(), "Others", finding.others(),
                        "OnlyGuards", finding.onlyGuardsFail()));
                return shown;
            }
        }
        return printed;
    }

    private static Behaviour shortened(Tool tool, Behaviour printed, Predicate<Behaviour> violates) {
        try {
            return new Shortener(tool, printed, violates).shorten();
        } catch (LinkageError | RuntimeException unsupported) {
            return printed;
        }
    }

    /** TLC prints no state for the step that closes a loop. This appends that state, so the loop begins one state later. */
    private static Behaviour withClosingStep(Tool tool, Behaviour lasso) {
        // With a view, that state only resembles the first one of the loop.
        TLCStateInfo end = tool.getState(lasso.states().get(lasso.loopStart()).fingerPrint(), lasso.states().get(lasso.last()));
        if (end == null) {
            return lasso;
        }
        List<TLCState> longer = new ArrayList<>(lasso.states());
        longer.add(end.state);
        Behaviour closed = new Behaviour(longer, lasso.loopStart() + 1);
        Messages.revisedTrace(closed, lasso.states().size());
        return closed;
    }

    /**
     * With a symmetry or a view, TLC finds the states of a counterexample again by their fingerprints. An
     * action property could then fail on two states that only resemble the real ones.
     */
    private boolean endsWithStep(Tool tool) {
        int n = states.size();
        return n < 2 || TLCGlobals.simulator != null || tool.getState(states.get(n - 1), states.get(n - 2)) != null;
    }

    /** TLC reports only the text of an initial state, which is the first one that violates a formula. */
    private List<Behaviour> candidates(Tool tool) {
        if (violation != EC.TLC_INVARIANT_VIOLATED_INITIAL && violation != EC.TLC_PROPERTY_VIOLATED_INITIAL) {
            return states.isEmpty() ? List.of() : List.of(new Behaviour(states, loopStart));
        }
        List<Behaviour> behaviours = new ArrayList<>();
        StateVec initial = tool.getInitStates();
        for (int i = 0; i < initial.size(); i++) {
            behaviours.add(new Behaviour(List.of(initial.elementAt(i)), Behaviour.FINITE));
        }
        return behaviours;
    }
}
