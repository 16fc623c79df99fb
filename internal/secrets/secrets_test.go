package secrets

import (
	"encoding/base64"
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
		"DSN=me:fish@tcp(host)/db":                 "fish",
		"ANY=me:fish":                              "fish",
		`ANY={"pass": "fish"}`:                     "fish",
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

func TestABarePasswordFromAFileIsRemoved(t *testing.T) {
	for _, text := range []string{
		"swordfish\n", "c3dvcmRmaXNo", "\ufeffhost: db\r\npassword: swordfish\r\n", "[db]\nuser = me\nPassword = swordfish # mine\n", "requirepass swordfish\nport 1\n",
		"export DB_PASSWORD='swordfish'\nX=1", `{"user": "me", "password": "swordfish"}`, "<db>\n<password>swordfish</password>", "a: 1\n- token: swordfish",
		"localhost:5432:db:me:swordfish\n#", "url = postgres://me:swordfish@db\n", "dsn: me:swordfish@tcp(db)/x\n", `connect(user="me", password="swordfish")`,
		"const apiKey = \"swordfish\";\n", "sasl.password=swordfish\nx=y",
	} {
		for how, sources := range map[string]Sources{
			"argument": {Arguments: []string{"conf/db"}},
			"flag":     {Arguments: []string{"--config=conf/db"}},
			"program":  {Program: "conf/db"},
			"command":  {Commands: []string{"KEY=$(cat conf/db) server"}},
			"input":    {Commands: []string{"server <conf/db"}},
			"variable": {Environment: []string{"ANY=conf/db"}},
			"script":   {Arguments: []string{"conf/adapter.py"}},
			".env":     {},
		} {
			t.Chdir(t.TempDir())
			name := "conf/db"
			if how == dotEnv {
				name = dotEnv
			}
			require.NoError(t, os.Mkdir("conf", 0o755))
			require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
			require.NoError(t, os.WriteFile("conf/adapter.py", []byte("import os\nsettings = open(HERE / 'db')\n"), 0o644))
			require.Equal(t, "me denied: [secret].", New(sources).Foreign.Replace("me denied: swordfish."), "%s: %q", how, text)
		}
	}
}

func TestTheWordsOfAProgramStay(t *testing.T) {
	t.Chdir(t.TempDir())
	const program = "import json\npassword = os.getenv('NAME')\ntoken = next(tokens)\ntry:\n    pass\nexcept Error:\n    # pass along\n    return token\nkey = 'offset'\n"
	require.NoError(t, os.WriteFile("adapter.py", []byte(program), 0o644))
	const text = "except: json getenv NAME next tokens along offset, password authentication failed"
	require.Equal(t, text, New(Sources{Arguments: []string{"adapter.py"}}).Foreign.Replace(text))
}

func TestEncodedPasswordsAreRemoved(t *testing.T) {
	const password = `a'b"c/é d&\`
	for how, sources := range map[string]Sources{
		"login":    {Login: []string{password}},
		"argument": {Arguments: []string{"--key=" + password}},
		"variable": {Environment: []string{"PGPASSWORD=" + password}},
		"URL":      {Arguments: []string{"redis://:a%27b%22c%2F%C3%A9%20d%26%5C@host"}},
		"base64":   {Environment: []string{"ANY=YSdiImMvw6kgZCZc"}},
	} {
		for _, echo := range []string{
			password, "a%27b%22c%2F%C3%A9+d%26%5C", "a%27b%22c%2F%C3%A9%20d%26%5C", `a'b\"c/\u00e9 d&\\`, `a\'b"c/é d&\\`, `a'"'"'b"c/é d&\`,
			`a&#39;b&#34;c/é d&amp;\`, "61276222632fc3a92064265c", "YSdiImMvw6kgZCZc",
		} {
			require.Regexp(t, `^\[[a-z]+\]$`, New(sources).Foreign.Replace(echo), how)
		}
		for _, user := range []string{"a", "me", "you"} {
			header := base64.StdEncoding.EncodeToString([]byte(user + ":" + password + "!"))
			require.Regexp(t, `^.{0,6}\[[a-z]+\].{0,4}$`, New(sources).Foreign.Replace(header), how)
		}
	}
}

func TestAPasswordInASentenceIsRemoved(t *testing.T) {
	for _, text := range []string{"wrong password: swordfish", `password "sword fish" is wrong`, "the Password was 'fish'", "password Fish42 rejected"} {
		require.NotRegexp(t, "(?i)fish", New(Sources{}).Foreign.Replace(text))
	}
}

func TestOnlyAMessageThatWasNotSentIsFiltered(t *testing.T) {
	f := New(Sources{Arguments: []string{"xxxx", "swordfish"}})
	for message, want := range map[string]string{"m2xxxx": "m2xxxx", "xxxx": "xxxx", "swordfish": "[argument]", "m1\x00swordfish": "m1\x00[argument]"} {
		require.Equal(t, want, f.Quoter(nil).Message(message))
	}
}
