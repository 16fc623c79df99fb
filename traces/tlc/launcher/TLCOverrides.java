package tlc2.overrides;

/** TLC finds this class by its name, and replaces the operators that the listed classes annotate. */
public final class TLCOverrides implements ITLCOverrides {
    @Override
    public Class<?>[] get() {
        return new Class<?>[] {purgelab.Shortcut.class};
    }
}
