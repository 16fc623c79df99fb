package consensus

// Abstain sets whether this member avoids leadership, for example because its disk is failing. An
// abstaining member still replicates and votes, but does not campaign. An abstaining leader stops
// sending heartbeats and entries, so the others elect a new leader and CheckQuorum makes it step
// down. In a group of one it has no effect.
func (n *Node) Abstain(on bool) { n.abstains = on && len(n.members.Voters) > 1 }

// silent reports whether this node is a leader that is giving up leadership (see Abstain), and so
// drops its outgoing heartbeats and entries.
func (n *Node) silent() bool { return n.abstains && n.role == Leader }
