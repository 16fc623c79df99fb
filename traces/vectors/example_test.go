package vectors_test

import (
	"encoding/json"
	"fmt"
	"log"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// "purgelab vectors generate" writes such files.
func ExampleReadFile() {
	c, err := vectors.ReadFile("testdata/delete-records-2.itf.json.gz", nil)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(c.Suite, c.Steps[0].Action)
	// Output: delete-records init
}

// An adapter decodes one request from each line of its input, and writes one reply.
func Example_adapter() {
	var request adapter.Request
	if err := json.Unmarshal([]byte(`{"do":"hello","version":2}`), &request); err != nil {
		log.Fatal(err)
	}
	reply := adapter.Reply{Result: adapter.Refused}
	if request.Do == adapter.Hello {
		reply = adapter.Reply{Result: adapter.OK, Suites: []string{"delete-records"}, Features: []adapter.Feature{adapter.Directory}}
	}
	line, err := json.Marshal(reply)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(line))
	// Output: {"result":"ok","suites":["delete-records"],"features":["directory"]}
}
