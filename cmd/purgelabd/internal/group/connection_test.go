package group

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestFormerMemberCannotCommitToARecreatedTopic(t *testing.T) {
	for name, remove := range map[string]func(d *driver, id string, recreate func()){
		"heartbeat": func(d *driver, id string, recreate func()) {
			recreate()
			require.ErrorIs(d, d.beat(id, 1), kerr.UnknownMemberID)
		},
		"expiry": func(d *driver, _ string, recreate func()) {
			d.wait(session)
			recreate()
		},
		"leave": func(d *driver, id string, recreate func()) {
			d.do(&kmsg.LeaveGroupRequest{Group: "g", MemberID: id})
			require.NoError(d, commitError(d.do(commitRequest("g", "", -1, 0, 9, ""))), "the topic is still the same")
			d.wait(emptyRetention)
			recreate()
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, consumer := newDriver(t), &Connection{}
			d.connection = consumer
			id := d.do(joinRequest("")).(*kmsg.JoinGroupResponse).MemberID
			d.do(&kmsg.SyncGroupRequest{Group: "g", MemberID: id, Generation: 1, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
				{MemberID: id, MemberAssignment: assignment("t", 0)},
			}})
			remove(d, id, func() {
				d.topics = map[string]Topic{"t": {2, 4}}
				d.SetTopics(d.topics)
			})
			commit := func(group string) error { return commitError(d.do(commitRequest(group, "", -1, 0, 10, ""))) }
			require.ErrorIs(t, commit("g"), kerr.UnknownMemberID)
			require.EqualValues(t, -1, d.fetch("g", 0).Offset)
			require.NoError(t, commit("other"))

			d.connection = &Connection{}
			require.NoError(t, commit("g"), "an administrator")

			d.connection = consumer
			d.wait(minSessionTimeout - 1)
			require.ErrorIs(t, commit("g"), kerr.UnknownMemberID)
			d.wait(1)
			require.NoError(t, commit("g"), "the client now assigns its own partitions")
		})
	}
}
