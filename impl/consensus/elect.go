package consensus

// Elect asks the leader to transfer its leadership to this member. The leader drops proposals until this member has
// its whole log, and then tells it to campaign at once. It gives up after an election timeout.
//
// The request may be lost. It is not sent if this member leads, knows no leader, or abstains.
func (n *Node) Elect() {
	if n.role == Follower && n.mayCampaign() {
		n.raw.TransferLeader(n.id)
		n.dirty = true
	}
}

// HandOver makes this leader transfer its leadership, as if that member had called Elect.
func (n *Node) HandOver(to uint64) {
	n.raw.TransferLeader(to)
	n.dirty = true
}

// Transferring reports whether this member is transferring its leadership, and so drops proposals.
func (n *Node) Transferring() bool { return n.raw.BasicStatus().LeadTransferee != 0 }

func (n *Node) mayCampaign() bool { return !n.abstains && !n.defectOnlyAcks() }
