package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/cmd/purgelabd/internal/servertest"
	"purgelab/internal/suite"
)

var baseline = flag.String("baseline", "", "another purgelabd `program`, which BenchmarkTopicPurge measures in the same run")

// BenchmarkTopicPurge purges a topic in a session, after one append to each of its partitions.
func BenchmarkTopicPurge(b *testing.B) {
	program := suite.Purgelabd(b)
	for _, design := range []string{"ordered", "advance"} {
		for _, nodes := range []int{1, 3} {
			for _, partitions := range []int{1, 16, 256} {
				name := fmt.Sprintf("%s/nodes=%d/partitions=%d/", design, nodes, partitions)
				var before time.Duration
				if *baseline != "" {
					b.Run(name+"baseline", func(b *testing.B) { before = timeTopicPurge(b, *baseline, design, nodes, partitions) })
				}
				b.Run(name+"current", func(b *testing.B) {
					if now := timeTopicPurge(b, program, design, nodes, partitions); before > 0 {
						b.ReportMetric(float64(now)/float64(before), "time/baseline")
					}
				})
			}
		}
	}
}

func timeTopicPurge(b *testing.B, program, design string, nodes, partitions int) time.Duration {
	var addr string
	var counter func(file, name string) float64
	for _, n := range servertest.New(b, servertest.Options{Nodes: nodes, Args: withArgs("--request-timeout", "2m")}).Nodes {
		addr, counter = n.HTTP, process(b, program, n)
	}
	send := func(method, path, body string) (reply struct{ Session uint64 }) {
		await(b, path, func() bool {
			req, err := http.NewRequest(method, "http://"+addr+path, strings.NewReader(body))
			require.NoError(b, err)
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return false
			}
			defer resp.Body.Close()
			return json.NewDecoder(resp.Body).Decode(&reply) == nil && resp.StatusCode < 300
		})
		return reply
	}
	send("PUT", "/v1/topics/t", fmt.Sprintf(`{"design":%q,"partitions":%d}`, design, partitions))
	session := send("POST", "/v1/register-purger", "").Session
	for sequence := 1; b.Loop(); sequence++ {
		b.StopTimer()
		for i := range partitions {
			send("POST", fmt.Sprintf("/v1/topics/t/partitions/%d/append", i), `{"payloads":["a"]}`)
		}
		b.StartTimer()
		send("POST", "/v1/topics/t/purge", fmt.Sprintf(`{"session":%d,"sequence":%d}`, session, sequence))
	}
	b.ReportMetric(counter("status", "VmHWM")/1024, "peak-MiB")
	return b.Elapsed() / time.Duration(b.N)
}
