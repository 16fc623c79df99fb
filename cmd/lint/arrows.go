package main

import (
	"fmt"
	"sort"
	"strings"
)

// arrow is a lint rule that restricts what some packages may import. Paths of this module are
// relative to its root. A path that ends in /... matches a whole tree.
type arrow struct {
	From []string
	// Never lists packages that From must not import, directly or indirectly.
	Never []string
	// Only, if not nil, are the only packages outside the standard library
	// that From may import directly.
	Only []string
	// Except lists exceptions to Never.
	Except []string
	// Tests applies Never to the direct imports of test files as well.
	Tests bool
	Why   string
}

var arrows = []arrow{
	{
		From: []string{"linearizability/..."}, Never: []string{"cmd/..."}, Tests: true,
		Why: "no library depends on a command",
	}, {
		From: []string{"traces/..."}, Never: []string{"cmd/...", "linearizability/..."},
		Why: "the specification's checks do not depend on those of histories",
	}, {
		From: []string{"impl/..."}, Never: []string{"cmd/...", "linearizability/...", "traces/..."}, Tests: true,
		Why: "the implementation does not depend on its checkers",
	}, {
		From: []string{"impl/..."}, Never: []string{"model/..."}, Except: []string{"model/op"}, Tests: true,
		Why: "the model shares no code with the implementation",
	}, {
		From: []string{"model/..."}, Only: []string{"model/...", "internal/excerpt", "github.com/anishathalye/porcupine", "github.com/cespare/xxhash/v2"},
		Why: "the models know operations, and not how histories are recorded or read",
	}, {
		From: []string{"internal/..."}, Never: []string{"cmd/...", "linearizability/...", "traces/...", "impl/...", "model/...", "spec"}, Tests: true,
		Why: "plumbing knows nothing about logs or purges",
	}, {
		From:  []string{"impl/replica/...", "impl/meta", "impl/consensus", "impl/storage/...", "impl/transfer", "impl/vfs/...", "impl/observe", "impl/defect", "impl/internal/raftlog"},
		Never: []string{"impl/host", "impl/sim/...", "impl/node/..."}, Tests: true,
		Why: "a replica does not know whether it runs in the simulator or on a machine",
	}, {
		From: []string{"model/operation"}, Only: []string{"model/op", "internal/excerpt"},
		Why: "operations are vocabulary, which the reference model and the searched one share",
	}, {
		From: []string{"model/broker/internal/log", "model/broker/internal/stream", "model/broker/internal/queue"}, Never: []string{"model/broker/internal/log", "model/broker/internal/stream", "model/broker/internal/queue"},
		Why: "the models of the brokers share only package machine",
	}, {
		From: []string{"model/search"}, Only: []string{"github.com/anishathalye/porcupine"},
		Why: "the checkers know no contract",
	}, {
		From: []string{"model/op"}, Only: []string{},
		Why: "the vocabulary is a leaf",
	}, {
		From: []string{"impl/consensus"}, Never: []string{"impl/vfs/...", "impl/storage/...", "impl/replica/..."},
		Why: "consensus does no I/O",
	}, {
		From: []string{"impl/storage/...", "impl/transfer", "impl/replica/internal/..."}, Never: []string{"impl/consensus", "impl/replica"},
		Why: "storage does not depend on consensus",
	}, {
		From: []string{"impl/sim/..."}, Never: []string{"impl/node/...", "impl/vfs/osfs", "impl/vfs/powerfs"},
		Why: "the simulator runs in memory alone",
	}, {
		From: []string{"linearizability/check", "linearizability/internal/certificate", "linearizability/foreign/...", "linearizability/history", "linearizability/verdict"}, Never: []string{"impl/..."}, Except: []string{"impl/observe", "impl/defect"},
		Why: "the history checkers also serve other systems",
	}, {
		From: []string{"linearizability/run", "linearizability/run/faults", "linearizability/run/invariant", "linearizability/workload", "linearizability/selfcheck/crashpoints"}, Never: []string{"linearizability/run/guarantee"}, Tests: true,
		Why: "a verdict does not depend on whether the violation is expected",
	}, {
		From: []string{"traces", "traces/behaviours", "linearizability/selfcheck/guards", "traces/tlc/...", "traces/vectors/..."}, Never: []string{"model", "impl/replica", "impl/sim/..."},
		Why: "a trace is judged by the specification alone",
	}, {
		From: []string{"linearizability/probe/internal/decide/...", "linearizability/probe/internal/explain/..."}, Never: []string{"linearizability/probe/internal/play/live"},
		Why: "the stages after play see recordings, and no process",
	}, {
		From: []string{"linearizability/probe/internal/plan/...", "linearizability/probe/internal/play/...", "linearizability/probe/internal/decide/..."}, Never: []string{"linearizability/probe/internal/explain/..."},
		Why: "an explanation cannot change an outcome",
	}, {
		From: []string{"linearizability/probe/internal/plan/...", "linearizability/probe/internal/play/..."}, Never: []string{"linearizability/probe/internal/decide/..."},
		Why: "a recording does not depend on an outcome",
	}, {
		From: []string{"traces/vectors/driver/judge"}, Only: []string{"traces/vectors", "traces/vectors/adapter", "internal/excerpt"},
		Why: "the judgement of a view knows no disk and no schedule",
	}, {
		From: []string{"traces/vectors/known"}, Only: []string{"internal/excerpt", "internal/output", "internal/textfile"},
		Why: "a list of known failures also serves runs that are no vectors",
	}, {
		From: []string{"traces/vectors/driver/powerloss"}, Only: []string{"impl/vfs/powerfs"},
		Why: "the account of a power loss also serves runs that are no vectors",
	}, {
		From: []string{"traces/vectors/driver/client", "traces/vectors/driver/inject", "traces/vectors/driver/fill", "traces/vectors/driver/play"}, Never: []string{"traces/vectors/driver/explain"},
		Why: "an explanation cannot change an outcome",
	}, {
		From: []string{"cmd/purgelab"}, Never: []string{"cmd/purgelabd/...", "database/sql", "github.com/jackc/pgx/v5/pgconn", "github.com/minio/minio-go/...", "github.com/prometheus/..."},
		Why: "purgelab links no database driver or metrics client",
	}, {
		From: []string{"cmd/purgelabd/..."}, Never: []string{"model", "linearizability/check", "linearizability/foreign/...", "impl/sim/..."},
		Why: "the server shares no logic with the checkers that test it",
	}, {
		From: []string{"traces/replay"}, Never: []string{"model", "impl/sim/..."},
		Why: "replay observes a replica only through its API and its disk",
	}, {
		From: []string{"linearizability/probe/...", "linearizability/report"}, Never: []string{"linearizability/run", "linearizability/run/scenario", "impl/sim/..."},
		Why: "checking a real broker does not need the simulator",
	},
}

func matches(pattern, path string) bool {
	if tree, ok := strings.CutSuffix(pattern, "/..."); ok {
		return path == tree || strings.HasPrefix(path, tree+"/")
	}
	return path == pattern
}

func matchesAny(patterns []string, path string) bool {
	for _, p := range patterns {
		if matches(p, path) {
			return true
		}
	}
	return false
}

// checkArrows checks the imports of package p against every import rule whose From matches p.
func checkArrows(m *module, p *listed) []finding {
	var out []finding
	from := m.rel(p.ImportPath)
	for _, a := range arrows {
		if !matchesAny(a.From, from) {
			continue
		}
		report := func(to, how string) {
			out = append(out, finding{File: from, Rule: "arrow", Text: fmt.Sprintf("%s %s: %s", how, to, a.Why)})
		}
		forbidden := func(path string) bool {
			to := m.rel(path)
			return to != from && matchesAny(a.Never, to) && !matchesAny(a.Except, to)
		}
		for _, d := range p.Deps {
			if forbidden(d) {
				report(m.rel(d), "must not reach")
			}
		}
		if a.Tests {
			for _, d := range unique(p.TestImports, p.XTestImports) {
				if forbidden(d) {
					report(m.rel(d), "tests must not import")
				}
			}
		}
		if a.Only != nil {
			for _, d := range p.Imports {
				if q := m.byPath[d]; q != nil && !q.Standard && !matchesAny(a.Only, m.rel(d)) {
					report(m.rel(d), "must not import")
				}
			}
		}
	}
	return out
}

// unique merges lists into one sorted list without duplicates.
func unique(lists ...[]string) []string {
	seen := map[string]bool{}
	for _, l := range lists {
		for _, s := range l {
			seen[s] = true
		}
	}
	var out []string
	for s := range seen {
		out = append(out, s)
	}
	sort.Strings(out)
	return out
}
