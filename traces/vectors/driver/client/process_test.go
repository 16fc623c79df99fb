package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors/driver/client"
)

func TestExitErrorQuotesTheCause(t *testing.T) {
	for stderr, want := range map[string]string{
		"found 2 WALs\nno space left on device":        "no space left on device",
		"thread 'main' panicked at main.rs:3:\nno log": `thread 'main' panicked at main.rs:3:\nno log`,
	} {
		require.EqualError(t, &client.ExitError{Status: "exit status 1", Stderr: stderr}, "the adapter ended with exit status 1: "+want)
	}
}

func TestRedactorRemovesEachFormOfAPassword(t *testing.T) {
	for _, c := range []struct {
		arguments  []string
		text, want string
	}{
		{[]string{"--password=hunter2"}, "bad --password=hunter2", "bad --password=[argument]"},
		{[]string{"--password", "swordfish"}, "['--password', 'swordfish']", "['--password', '[argument]']"},
		{[]string{"--pin", "123"}, "--pin 123 at 123", "[argument] at 123"},
		{[]string{"PIN=123"}, "PIN=123 at 123", "[argument] at 123"},
		{[]string{"-pS3cret"}, "denied for S3cret", "denied for [argument]"},
		{[]string{"-pswordfish"}, "denied for swordfish", "denied for [argument]"},
		{[]string{"db://me:open/sesame@host"}, "me%3Aopen%2Fsesame", "me%3A[secret]"},
		{[]string{"-c", "KEY=hunter2 ./log"}, "key hunter2", "key [argument]"},
		{[]string{"(a+)\xff", "", "-"}, "got (a+)\xff - ", "got [argument] - "},
		{[]string{"-segment", "40", "process.go"}, "process.go: segment 40 is sealed", "process.go: segment 40 is sealed"},
	} {
		require.Equal(t, c.want, client.NewRedactor(append([]string{"adapter"}, c.arguments...), nil).Text(c.text), c.arguments)
	}
	redactor := client.NewRedactor([]string{"adapter", "fsync", "s3://me:swordfish@host"}, nil)
	require.Equal(t, "fsync [argument]/1.seg", redactor.Call("fsync s3://me:swordfish@host/1.seg"))
}
