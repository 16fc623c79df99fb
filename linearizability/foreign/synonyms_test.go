package foreign

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// described lists the requests and replies of a history, which two spellings of it must share.
func described(t *testing.T, text string) (out []string) {
	for _, o := range record(t, text).Ops {
		out = append(out, fmt.Sprint(o.Partition, o.Outcome, o.Unread(), o.Ask.Key, o.DescribeRequest(), o.DescribeAnswer()))
	}
	return out
}

// call returns the JSON lines of one operation. The arguments continue its two events.
func call(f, request, reply string) string {
	return fmt.Sprintf(`{"process":0,"type":"invoke","f":%[1]q,"time":1%[2]s}`+"\n"+`{"process":0,"type":"ok","f":%[1]q,"time":2%[3]s}`, f, request, reply)
}

const appendA = `,"value":{"payloads":["a"]}`

func TestSynonymsAreRead(t *testing.T) {
	const rows = "\np,1,2,append,ok,a;b,,,,0,\np,3,4,poll,ok,,c,next,9,0,a;b\np,5,6,poll,ok,,d,next,9,,\np,7,8,append,fail,c,,,,,\n"
	const table = "process,call,return,f,outcome,payloads,key,strategy,max,position,records" + rows
	for own, synonyms := range map[string][]string{
		table: {
			"client,start,end,op,status,payload,consumer,strategy,limit,offset,records" + rows,
			"Thread,Start Time,End Time,Operation,outcome,payloads,group,strategy,batch,seq,messages" + rows,
			"process,call,return,f,outcome,message,key,strategy,max,baseOffset,records" + rows,
		},
		"process,call,return,f,payloads,strategy,key,at,position,records\np,1,2,append,a,,,,5,\np,3,4,poll,,offset,,5,,a\np,5,6,store-bookmark,,,c,5,,": {
			"process,call,return,f,payload,strategy,key,offset\np,1,2,append,a,,,5\np,3,4,poll,a,offset,,5\np,5,6,store-bookmark,,,c,5",
		},
		// No poll has a payload, so the column may hold only those of appends.
		"process,call,return,f,payloads,strategy\np,1,2,append,a,\np,3,4,poll,,first": {
			"process,call,return,f,payload,strategy\np,1,2,append,a,\np,3,4,poll,,first",
		},
		// A synonym fills the cells that the field's own column leaves empty.
		"process,call,return,f,payloads,key,at,position\np,1,2,Produce,a,,,5\np,3,4,DeleteRecords,,,6,6\np,5,6,OffsetFetch,,g,,6\np,7,8,Fetch,,,6,": {
			"process,call,return,f,payloads,group,offset,position\np,1,2,Produce,a,,5,\np,3,4,DeleteRecords,,,6,6\np,5,6,OffsetFetch,,g,6,\np,7,8,Fetch,,,6,",
			"process,call,return,f,payloads,group,offset,position,at\np,1,2,Produce,a,,5,,\np,3,4,DeleteRecords,,,6,6,\np,5,6,OffsetFetch,,g,6,,\np,7,8,Fetch,,,6,,",
		},
		"process,call,return,f,payloads,position\np,1,2,append,a,5": {
			"process,call,return,f,payloads,position,offset\np,1,2,append,a,,5",
			"process,call,return,f,payloads,payload,position,offset\np,1,2,append,,a,5,",
		},
		// A synonym beside the field itself is another field.
		"process,call,return,f,payloads,position\np,1,2,append,a,5\np,3,4,purge,,": {
			"seq,id,process,call,return,f,payloads,position\n1,7,p,1,2,append,a,5\n2,8,p,3,4,purge,,",
		},
		call("append", appendA, `,"value":{"position":3}`): {
			call("append", `,"value":{"payload":"a"}`, `,"value":{"seq":3,"error":null}`),
			call("append", appendA+`,"seq":1`, `,"value":{"position":3,"offset":9},"seq":2,"msg":"done"`),
			strings.NewReplacer(`"process"`, `"client"`, `"f"`, `"op"`, `"time"`, `"ts"`).Replace(call("append", appendA, `,"value":{"offset":3}`)),
		},
		call("purge", `,"value":{"at":4}`, `,"value":{"count":2}`): {call("purge", `,"value":{"seq":4}`, `,"value":{"purged":2}`)},
		call("poll", `,"value":{"strategy":"offset","at":4}`, `,"value":{"records":[{"p":"a","at":4}]}`): {
			call("poll", `,"value":{"offset":4,"strategy":"offset"}`, `,"value":{"messages":[{"payload":"a","offset":4}]}`),
		},
	} {
		for _, text := range synonyms {
			require.Equal(t, described(t, own), described(t, text), text)
		}
	}
	r := record(t, "process,call,return,op,payloads,offset\np,1,2,append,a,0\n")
	require.Equal(t, []string{"the field op as f", "the field offset as position"}, r.Readings)
	require.Empty(t, r.Notes)
}

func TestNoCellIsIgnoredSilently(t *testing.T) {
	const header = "process,call,return,f,payloads,"
	for text, want := range map[string]string{
		header + "offset,position\np,1,2,Produce,a,0,\np,3,4,Produce,b,7,1\n": "offset on append",
		header + "at,max\np,1,2,append,a,0,9\n":                               "at on append, max on append",
		header + "at,records\np,1,2,Fetch,a,0,\n":                             "payloads on poll",
		header + "at,key\np,1,2,Fetch,,0,k\n":                                 "key on poll",
		header + "at,group,position\np,1,2,OffsetCommit,,1,g,1\n":             "position on store-bookmark",
		header + "records,hole_count\np,1,2,append,a,a,0\n":                   "hole_count on append, records on append",
		header + "position,seq\np,1,2,append,a,0,1\np,3,4,purge,,,2\n":        "seq",
		header + "partition\nnemesis,1,,settled,,1\np,2,3,append,a,1\n":       "partition on nemesis",
		header + "offset,code\np,1,2,Produce,a,5,REQUEST_TIMED_OUT\n":         "1 ignored",
		call("append", `,"value":{"payloads":["a"],"at":3}`, ""):              "at on append",
	} {
		require.True(t, slices.ContainsFunc(record(t, text).Notes, func(n Note) bool { return n.Why == want }), "%s\n%v", text, record(t, text).Notes)
	}
	require.Empty(t, record(t, header+"offset,position,at_time,key,code\np,1,2,Produce,a,-1,,,k,7\np,3,4,ListOffsets,,0,,-1,,0\n").Notes)
}

func TestAmbiguousSynonymsAreRefused(t *testing.T) {
	const header = "process,call,return,f,payloads,"
	for text, want := range map[string]string{
		header + "offset\np,1,2,append,a,0\np,3,4,purge,,1":                                  `3:14: unknown field "offset" may mean "at" or "position" on this purge`,
		header + "position,seq\np,1,2,purge,,,3":                                             `"seq" may mean "at" on this purge`,
		header + "offset,seq\np,1,2,append,a,0,1":                                            `"seq" may mean "position"`,
		header + "session,seq\np,1,2,append,a,7,1":                                           `"seq" may mean "sequence" or "position"`,
		header + "position,seq\np,1,2,append,a,,0":                                           `"seq" may mean "position", whose own column is empty`,
		header + "sequence\np,1,2,append,a,1":                                                `sequence: name the column position`,
		header + "id\np,1,2,append,a,17-0":                                                   `"id" may mean "position"`,
		header + "kafka_offset\np,1,2,append,a,0":                                            `"kafka_offset" may mean "position"`,
		header + "error\np,1,2,append,a,timeout":                                             `"error" may mean "code"`,
		header + "status\np,1,2,append,a,503":                                                `status: expected one of [ok fail info]`,
		header + "strategy,data\np,1,2,poll,,first,a":                                        `"data" may mean "records"`,
		header + "strategy,seq\np,1,2,append,a,,1\np,3,4,poll,,first,2\np,5,6,append,b,,3\n": `"seq" may mean "position" or number the rows`,
		"client,thread,call,return,f\n1,1,1,2,purge":                                         `both "client" and "thread" may be the field process`,

		call("append", appendA, `,"offset":0`):                                              `"offset" may mean "position" on this append: move it inside value`,
		call("purge", `,"subject":"a"`, ""):                                                 `"subject" may mean "subject" on this purge: move it inside value`,
		call("append", appendA, `,"value":{"log_offset":0}`):                                `"log_offset" may mean "position"`,
		call("poll", `,"value":{"key":"c"}`, `,"value":{"records":[{"p":"a","id":"1-0"}]}`): `"id" may mean "at" on this record`,
	} {
		var r Reader
		require.ErrorContains(t, r.Add("f", Auto, strings.NewReader(text)), want, text)
	}
}

func TestCommaLists(t *testing.T) {
	table := func(first, second, position, records string) string {
		return fmt.Sprintf("process,call,return,f,payloads,position,strategy,records\np,1,2,append,\"%s\",%s,,\np,3,4,append,\"%s\",,,\np,5,6,poll,,,first,\"%s\"\n",
			first, position, second, records)
	}
	for own, lists := range map[string][]string{
		table("a;b", "c", "0", "a;b;c"):          {table("a;b", "c", "0", "a,b,c"), table("a, b", "c", "0", "a;b;c"), table("['a', 'b']", "['c']", "0", "['a', 'b', 'c']")},
		table("a", "b", "0", "0=a;1=b"):          {table("a", "b", "0", "0=a,1=b"), table("a", "b", "0", "[0=a, 1=b]")},
		table("a", "b", "17-0", "17-0=a;17-1=b"): {table("a", "b", "17-0", "17-0=a,17-1=b")},
		table("a", "b", "0", ""):                 {table("a", "b", "0", "[]")},
	} {
		for _, text := range lists {
			require.Equal(t, described(t, own), described(t, text), text)
			require.Contains(t, record(t, text).Readings[0], "as lists")
		}
	}
	// Nothing shows that these are lists.
	for _, text := range []string{table("a,b", "c", "0", "a,b"), table("a", "b", "0", "a,x"), table("k,1", "k,2", "0", "k,2,1")} {
		r := record(t, text)
		require.Len(t, r.Ops[2].Answer.Records, 1, text)
		require.Contains(t, r.Readings[0], "as one payload")
	}
}
