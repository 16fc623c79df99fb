package consensus

// Abstain sets whether this member avoids leadership, for example because its disk is failing. An
// abstaining member still replicates and votes, but does not campaign. An abstaining leader stops
// sending heartbeats and entries, so the others elect a new leader and CheckQuorum makes it step
// down. In a group of one it has no effect.
func (n *Node) Abstain(on bool) { n.abstains = on && len(n.members.Voters) > 1 }

// silent reports whether this node is a leader that wants to step down, for example because its disk is
// failing. Such a leader drops its outgoing heartbeats and entries, so that the others elect a new one.
func (n *Node) silent() bool { return n.abstains && n.role == Leader }
