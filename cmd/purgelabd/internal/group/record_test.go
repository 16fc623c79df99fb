package group

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/op"
)

// stored returns a record, in which a dot stands for a zero byte.
func stored(s string) op.Payload { return op.Payload(strings.ReplaceAll(s, ".", "\x00")) }

// version1 returns an offset commit in record format 1, for the group g and partition 3 of topic 1.
func version1(origin, offset string) op.Payload {
	return stored("\x01" + origin + ".\x01g...\x01...\x03......." + offset + "...\x05.\x01m")
}

const original = "\xff\xff\xff\xff\xff\xff\xff\xff"

// The coordinator reads offset records in format version 1. The test's log ends with the copies from
// two overlapping compactions, with the older commit's copy last. The newer commit must still win.
func TestVersion1IsRead(t *testing.T) {
	log := []op.Payload{version1(original, "\x0a"), version1(original, "\x14"), version1(".......\x01", "\x14"), version1("........", "\x0a")}
	for start := range 3 {
		d := newDriver(t)
		d.start, d.log = op.Offset(start), log[start:]
		d.failOver()
		require.Equal(t, kmsg.OffsetFetchResponseTopicPartition{Partition: 3, Offset: 20, LeaderEpoch: 5, Metadata: new("m")}, d.fetch("g", 3))

		require.NoError(t, commitError(d.do(commitRequest("g", "", -1, 3, 7, ""))))
		d.failOver()
		require.EqualValues(t, 7, d.fetch("g", 3).Offset)
	}
}

func TestRecordFormat(t *testing.T) {
	d := newDriver(t)
	id := d.do(joinRequest("")).(*kmsg.JoinGroupResponse).MemberID
	d.do(&kmsg.SyncGroupRequest{Group: "g", MemberID: id, Generation: 1, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: id, MemberAssignment: assignment("t", 2)}}})
	d.do(commitRequest("h", "", -1, 3, 4, "m"))
	d.do(&kmsg.OffsetDeleteRequest{Group: "h", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: 3}}}}})
	d.do(&kmsg.DeleteGroupsRequest{Groups: []string{"h"}})
	require.Equal(t, []op.Payload{
		stored("\x02.......\x01.\x01g\x02\x03...\x01.\x08consumer.\x05range.\x05c-1-1...\x01.\x05c-1-1...\x01c....\x27\x10..\xea\x60" +
			"...\x01.\x05range.......\x15.....\x01.\x01t...\x01...\x02\xff\xff\xff\xff...\x01.\x01t.......\x01"),
		stored("\x02.......\x02.\x01h....\x01...\x03.......\x04.....\x01m"),
		stored("\x02.......\x03.\x01h\x01...\x01...\x03"),
		stored("\x02.......\x04.\x01h\x03"),
	}, d.log[1:])

	for at, record := range append(d.log, version1(original, "\x01")) {
		for i := range len(record) {
			require.Error(t, New("").Replay(op.Offset(at), record[:i]), "%d bytes of record %d", i, at)
		}
		require.Error(t, New("").Replay(op.Offset(at), record+"x"))
		require.EqualError(t, New("").Replay(op.Offset(at), "\x03"+record[1:]), "unsupported version 3 of a record")
	}
}

// A deposed coordinator accepts a member's offset commit, but its record reaches the log only after
// the successor has removed that member. The record must have no effect.
func TestLateRecordIsVoid(t *testing.T) {
	d := newDriver(t)
	a, b := d.pair()
	d.step(commitRequest("g", a, 2, 0, 99, ""))
	late := d.Ready().Records
	require.Len(t, late, 1)

	d.failOver()
	d.do(&kmsg.LeaveGroupRequest{Group: "g", MemberID: a})
	d.do(joinRequest(b))
	d.log = append(d.log, late...)
	d.failOver()
	require.EqualValues(t, -1, d.fetch("g", 0).Offset)
}
