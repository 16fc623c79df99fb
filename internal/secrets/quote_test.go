package secrets

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fromAVault holds passwords that the filter does not know.
var fromAVault = []string{
	"swordfish", "Swordfish", "hunter2", "qz", "Tr0ub4dor&3", "correct-horse-battery", "Read-only-42x", "48151623", "c3dvcmRmaXNo", "sword%20fish",
	"9f86d081884c7d659a2feaa0c55ad015", "pässwörd", "swo...ish", "AKIAMADEUPMADEUP1234", "admin", "secret", "SWORD_FISH",
}

func TestAnUnknownPasswordIsWithheld(t *testing.T) {
	for _, password := range fromAVault {
		var withheld Withheld
		q := New(Sources{}).Quoter(&withheld)
		for _, quote := range []func(string) string{q.Text, q.ClientError, q.MalformedLine, q.Version, q.Message} {
			for _, format := range []string{"log 1.2: denied for X.", `bad {"user":"X"}`, "open data/X/1.seg", "login failed\nX\x00"} {
				quoted := quote(strings.Replace(format, "X", password, 1))
				require.Equal(t, strings.Replace(format, "X", Private, 1), quoted)
				require.Equal(t, quoted, quote(quoted))
			}
		}
		require.Contains(t, string(withheld.Log()), "complete: log 1.2: denied for "+password+".\n")
		require.Equal(t, password, New(Sources{}).Quoter(nil).Text(password), "the user shares the logs")
	}
}

func TestCommonErrorsStay(t *testing.T) {
	for _, text := range []string{
		"open 00000000000000000012.seg: no such file or directory", "[Errno 5] Input/output error: 'log.tmp'", "crc32 checksum mismatch at offset 4096",
		"dial tcp 127.0.0.1:4222: connect: connection refused", "context deadline exceeded after 1m30s", "m12 without its padding", "ReadOnly IOError",
		"NOT_LEADER_OR_FOLLOWER: For requests intended only for the leader", "org.apache.kafka.common.errors.ProducerFencedException: fenced",
		`KafkaError{code=_MSG_TIMED_OUT,val=-192,str="Local: Message timed out"}`, "[Error 3] UnknownTopicOrPartitionError", "nats: API error: code=400 err_code=10037",
	} {
		require.Equal(t, text, Abridge(text))
	}
}

func TestAVersionKeepsItsNameAndItsNumber(t *testing.T) {
	q := New(Sources{}).Quoter(new(Withheld))
	for version, want := range map[string]string{
		"walrus 2.1.0-rc1": "", "Apache Kafka 4.4.0": "", "log.py": "", "walrus v1.2 (commit 5aebba6f)": "",
		"walrus 2.1 as swordfish": "walrus 2.1 as [private]", "hunter2 2.1": "[private] 2.1",
	} {
		if want == "" {
			want = version
		}
		require.Equal(t, want, q.Version(version))
	}
}

func TestAMistakeKeepsAMisspelledWord(t *testing.T) {
	var shown []string
	q := New(Sources{}).Quoter(&Withheld{Show: func(line string) { shown = append(shown, line) }})
	require.Equal(t, `unheard-of feature "pol-ofset"`, q.Mistake(`unheard-of feature "pol-ofset"`))
	require.Equal(t, "mesages", q.UnknownWord("mesages"))
	require.NotContains(t, q.UnknownWord(strings.Repeat("mesages ", 1000)), "mesages")
	for _, password := range slices.Concat(fromAVault, []string{"hunter2", "sWoRdFiSh"}) {
		require.Equal(t, `unknown code "denied \"[private]\""`, q.Mistake(`unknown code "denied \"`+password+`\""`))
		require.Equal(t, Private, q.UnknownWord(password))
	}
	require.Contains(t, shown, "hunter2")
	require.Len(t, shown, len(slices.Compact(slices.Sorted(slices.Values(shown)))), "each text is shown once")
}

func TestAShortPasswordIsRemovedAsAWord(t *testing.T) {
	for _, entry := range []string{"PGPASSWORD=123", "ANY=redis://me:123@host"} {
		f := New(Sources{Environment: []string{entry, "USE_PASSWORD=yes"}})
		require.Equal(t, "yes, [secret] is not 1234", f.Foreign.Replace("yes, 123 is not 1234"))
	}
}

func TestNamesOfFiles(t *testing.T) {
	q := New(Sources{
		Commands:    []string{"server segment 1000 swordfish pw42 redis://me:tunafish@host"},
		Environment: []string{"PGPASSWORD=purgelab", "DB_PIN_SECRET=4711", "ANY=cat fish42"},
		OwnNames:    `purgelab-[a-z]{4}`,
	}).Quoter(nil)
	for path, want := range map[string]string{
		"segment/00001000.log":         "segment/00001000.log",
		"walrus/Segment12.1f3a":        "walrus/Segment12.1f3a",
		"purgelab-abcd-0/purgelab.pid": "purgelab-abcd-0/[secret].pid",
		"myswordfish/pw42.lock":        "my[argument]/[argument].lock",
		"me%3Atunafish%40host":         "me%3A[secret]%40host",
		"4711/000047110.log":           "[secret]/000047110.log",
		"cat+fish42.pid":               "[variable].pid",
		"db?password=lionfish":         "db?password=[secret]",
	} {
		require.Equal(t, want, q.Name(path))
	}
	require.Regexp(t, `^\[private\]\d+\.lock$`, q.Name("Lionfish42.lock"))
	require.NotEqual(t, q.Name("Lionfish42"), q.Name("Lionfish43"))
	require.True(t, q.HasPassword("tunafish-7"))
	require.False(t, q.HasPassword("swordfish-4711"))
}
