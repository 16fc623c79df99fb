package group

import "slices"

// Connection is what the coordinator remembers about a client's connection. The driver passes the
// same Connection with each of its requests, and never reads it.
//
// A client that has lost its membership may commit its positions once more, without a generation
// and a member ID, before it joins again; aiokafka does. An administrator's commit looks the same, so
// only the connection shows that these positions belong to a topic that was deleted meanwhile.
type Connection struct {
	group  string
	member *member // the last one that used the connection; it may have been removed
	// refusesUntil ends the refusal of such commits; it is 0 before the first. The client may
	// have begun to assign its own partitions, and must then be able to commit.
	refusesUntil Millis
}

// noteSender records that a request on conn named a member, if that member exists.
func (c *Coordinator) noteSender(conn *Connection, group, id string) {
	if m, err := c.groups[group].identify(id, nil); err == nil && conn != nil {
		*conn = Connection{group: group, member: m}
	}
}

// carriesOldPosition reports whether a commit without a generation comes from a former member of the
// group that was assigned a predecessor of the topic.
func (c *Coordinator) carriesOldPosition(conn *Connection, group, topic string) bool {
	if conn == nil || conn.member == nil || conn.group != group {
		return false
	}
	if !slices.ContainsFunc(conn.member.topics, func(t assignedTopic) bool { return t.name == topic && c.replaced(t) }) {
		return false
	}
	if conn.refusesUntil == 0 {
		conn.refusesUntil = c.now + minSessionTimeout
	}
	return c.now < conn.refusesUntil
}
