package secrets

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryFormOfAPasswordIsRemoved(t *testing.T) {
	t.Setenv("FROM_ENVIRONMENT", "swordfish")
	for _, command := range []string{
		"PGPASSWORD=swordfish server", "env A=swordfish server", "export A=swordfish; server", "server --requirepass swordfish",
		"server --anything=swordfish", "server swordfish", "server -pswordfish", "server -Dkey=swordfish", `server --auth "me swordfish"`,
		"server postgres://me:swordfish@{store}/{cluster}", "server 'redis://host?password=swordfish&db=1'", `server '{"key":"swordfish"}'`,
		"sh -c 'server --key swordfish'", "echo swordfish | server", "server <<END\nkey swordfish\nEND", `server --key "$FROM_ENVIRONMENT"`,
		"server --key $(echo swordfish)", "server --key swordfish==", "server --key 'swordfish", "server <(echo swordfish)",
	} {
		f := New(Sources{Commands: []string{command}})
		for _, echo := range []string{"denied: swordfish.", "['swordfish']", "key%3Dswordfish", command} {
			require.NotContains(t, f.Foreign.Replace(echo), "swordfish", command)
		}
	}
}

func TestNamesAndOwnWordsStay(t *testing.T) {
	f := New(Sources{Login: []string{"", "pw"}, Commands: []string{"nisshi broker secrets.go --listen {addr} --limit 1000 --key hunter2 -k x"}, Arguments: []string{"--pin=12"}})
	const text = "nisshi broker secrets.go --listen addr --limit 1000 --key hunter2 -k x --pin=12 pw, x 12"
	require.Equal(t, "nisshi [argument] secrets.go --listen addr --limit [argument] --key [argument] [argument] [argument] [secret], x 12", f.Foreign.Replace(text))
	require.Equal(t, "nisshi broker secrets.go --listen addr --limit 1000 --key [argument] [argument] [argument] [secret], x 12", f.Own.Replace(text))
}

func TestOnlyLogsAreRewritten(t *testing.T) {
	f, dir := New(Sources{Arguments: []string{"hunter2"}}), t.TempDir()
	const text = "hunter2\nno line break after hunter2"
	want := map[string]string{"node-1.log": "[argument]\nno line break after [argument]", "topic-2.jsonl": text}
	for name := range want {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	require.NoError(t, f.Logs(dir))
	for name := range want {
		got, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		require.Equal(t, want[name], string(got))
		require.Equal(t, want[name], string(f.Log(name, []byte(text))))
	}
}

func TestTheEnvironmentIsRemoved(t *testing.T) {
	for entry, echo := range map[string]string{
		"PGPASSWORD=fish":                          "denied for fish",
		"MYSQL_PWD=sword fish":                     "sword%20fish",
		"DATABASE_URL=postgres://me:fish@host/db":  "password fish is wrong",
		"DATABASE_URL=postgres://me:a%2Ffish@host": "password a/fish is wrong",
		"DATABASE_URL=postgres://me:a/fish@host":   "password a/fish is wrong",
		"NATS_URL=nats://fish@host":                "token fish",
		"DSN=host=db password=fish":                "['fish']",
		`CONFIG={"token": "fish"}`:                 "fish",
		"GITHUB_TOKEN=fish":                        "fish",
		"ANY=swordfish":                            "as swordfish",
		"ANY=me:Swordfish42":                       "me%3ASwordfish42",
		"NONE=":                                    "redis://:fish@host, PASSWORD=fish, {\"secret\":\"fish\"}",
	} {
		require.NotContains(t, New(Sources{Environment: []string{entry}}).Foreign.Replace(echo), "fish", entry)
	}
}

func TestHarmlessVariablesStay(t *testing.T) {
	dir := t.TempDir()
	f := New(Sources{Environment: []string{"CI=true", "GITHUB_WORKFLOW=purgelab", "NATS_VERSION=2.15.4", "KEY_DIR=" + dir, "URL=postgres://localhost/db"}})
	text := "purgelab 2.15.4: true, open " + dir + "/x on postgres at http://localhost:80/a@b"
	require.Equal(t, text, f.Foreign.Replace(text))
}
