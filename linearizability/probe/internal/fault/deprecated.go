package fault

// ExcusesNode reports whether a correct node may refuse to run after the event, if it acknowledges no later write.
//
// Deprecated: the probe also considers the history.
func (e *Event) ExcusesNode() bool { return Excused([]Event{*e}, nil, 1) }
