package purgelab;

import tlc2.value.impl.ValueExcept;

/** Is called by a method of TLC that Repairs has changed. */
public final class Excepts {
    public static ValueExcept[] copy(ValueExcept[] excepts) {
        ValueExcept[] copies = new ValueExcept[excepts.length];
        for (int i = 0; i < copies.length; i++) {
            copies[i] = new ValueExcept(excepts[i], excepts[i].idx);
        }
        return copies;
    }
}
