import purgelab.Marks;
import tlc2.value.impl.BoolValue;
import tlc2.value.impl.IntValue;
import tlc2.value.impl.RecordValue;
import tlc2.value.impl.Value;

/** Implements the operators of traces/tlc/models/PurgelabMarks.tla. TLC finds this class by that module's name, so it has no package. */
public final class PurgelabMarks {
    public static Value PurgelabEvaluated(Value mark) {
        Marks.evaluated(((IntValue) mark).val);
        return BoolValue.ValTrue;
    }

    public static Value PurgelabObserve(Value marks, Value from, Value to) {
        boolean allReached = Marks.observe((RecordValue) from, (RecordValue) to) == ((IntValue) marks).val;
        return allReached ? BoolValue.ValFalse : BoolValue.ValTrue;
    }
}
