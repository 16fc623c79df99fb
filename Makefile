# The targets need Go, a Java runtime, and Maven or the TLC jar that TLA2TOOLS_JAR
# names. Go fetches its modules, and purgelab fetches TLC on first use. The demo, the tests
# and the proofs also need z3, or pip to fetch it.
#
# make exits with 2 whenever a command fails. Call bin/purgelab directly to tell a
# violation (1) from an undecided check (2) and a usage error (3).

SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
.PHONY: help tools build install dist demo test test-integration test-e2e test-nightly test-race test-full check prove spec spec-full spec-nightly
.PHONY: servers race-packages test-browser server server-probe server-probe-quick planted engines engine-tools bench-engines
.PHONY: brokers traces replay traces-all coverage mutations spec-mutations linearizability agree sweep policies crash-points teeth teeth-reasons minimize matrix vectors bench benchmarks clean

GO          ?= go
BIN         := bin/purgelab
SERVER      := bin/purgelabd
OUT         ?= out
PREFIX      ?= $(HOME)/.local
PLATFORMS   ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
BROKERS     ?= nats nats:3 kafka kafka:3 rabbitmq pulsar purgelabd $(if $(PURGELAB_IGGY),iggy)
PROBES      ?= 4
RATE        ?= 1000
PLANTED     ?= nats nats:3 kafka kafka:3
ENGINES     ?= all
ALL_ENGINES := memory libsql turso postgres s3 slatedb slatedb-s3
SERVERS     ?= nats kafka kafka:3 redis valkey purgelabd $(ALL_ENGINES) kafka-clients chromium rust itf-py $(if $(PURGELAB_IGGY),iggy)
CHROMIUM    ?= chromium
SEEDS       ?= 200
SWEEP       ?= 1..500
POLICIES    ?= 1..1000
REPLAYS     ?= 3050
GROUPS      ?= 300
GUARDS      ?= each
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2

# Compilers and tests are short-lived, so less garbage collection saves time.
test test-integration test-e2e test-nightly test-race race-packages check crash-points linearizability: export GOGC ?= 400

# Compiling without debug information is faster. Go caches a package under its flags, so all targets use the
# same ones, except those that build programs to be installed.
NO_DEBUG     := -gcflags=all=-dwarf=false -ldflags=-w
USER_GOFLAGS := $(filter-out $(NO_DEBUG),$(or $(GOFLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null)))
export GOFLAGS := $(USER_GOFLAGS) $(NO_DEBUG)
install dist: GOFLAGS := $(USER_GOFLAGS)

# make help prints these groups, and then every other target that has a description.
EVERYDAY     := build install demo test spec prove linearizability traces sweep clean
CONTRIBUTING := check test-integration test-e2e test-nightly test-race test-full test-browser server tools dist spec-full spec-nightly bench benchmarks bench-engines
REAL_SERVERS := brokers planted server-probe-quick server-probe engines

help:
	@described() { sed -n 's/^\([a-z0-9-]*\):.*## /  \1\t/p' $(MAKEFILE_LIST); }; \
	group() { echo "$$1"; for target in $$2; do described | grep "^  $$target"$$'\t'; done; echo; }; \
	{ group 'Everyday:' '$(EVERYDAY)'; \
	  group 'Working on purgelab:' '$(CONTRIBUTING)'; \
	  group 'Tests with real servers:' '$(REAL_SERVERS)'; \
	  echo 'Self-checks:'; described | grep -v $(foreach t,$(EVERYDAY) $(CONTRIBUTING) $(REAL_SERVERS),-e '^  $(t)[[:space:]]'); \
	} | expand -t 22

build: ## build bin/purgelab
	@command -v $(GO) >/dev/null || { echo "make: Go is missing: install Go (the version is in go.mod) and put it on PATH" >&2; exit 3; }
	$(GO) build -buildvcs=auto -o $(BIN) ./cmd/purgelab

server: build ## bin/purgelabd; its libSQL engine needs a C compiler
	$(GO) build -buildvcs=auto -o $(SERVER) ./cmd/purgelabd

install: build server ## install purgelab and purgelabd in PREFIX/bin (default ~/.local/bin)
	install -d "$(DESTDIR)$(PREFIX)/bin"
	install -m 755 $(BIN) $(SERVER) "$(DESTDIR)$(PREFIX)/bin"
	@case ":$$PATH:" in *":$(PREFIX)/bin:"*) ;; *) echo "Add $(PREFIX)/bin to PATH to run purgelab by name." ;; esac

# The manual links to the sources, so an archive has them too: the files that Git tracks, or else these.
SOURCES := README.md ARCHITECTURE.md LICENSE Makefile go.mod go.sum .ci docs spec model impl linearizability traces cmd internal

dist: ## archives of the programs, the manual and the sources for PLATFORMS, with SHA256SUMS, in out/dist
	rm -rf "$(OUT)/dist"
	@for platform in $(PLATFORMS); do \
	  name=purgelab-$${platform/\//-}; dir="$(OUT)/dist/$$name"; \
	  echo "building $$dir.tar.gz"; \
	  CGO_ENABLED=0 GOOS=$${platform%/*} GOARCH=$${platform#*/} \
	    $(GO) build -buildvcs=auto -trimpath -o "$$dir/" ./cmd/purgelab ./cmd/purgelabd; \
	  { git ls-files --error-unmatch . 2>/dev/null || printf '%s\n' $(SOURCES); } | tar -cf - -T - | tar -xf - -C "$$dir"; \
	  tar -C "$(OUT)/dist" -czf "$$dir.tar.gz" "$$name"; \
	  rm -r "$$dir"; \
	done
	cd "$(OUT)/dist" && $(if $(shell command -v sha256sum),sha256sum,shasum -a 256) *.tar.gz >SHA256SUMS

tools: build ## find Java and TLC, and fetch TLC if it is missing
	@$(BIN) tools

demo: tools ## proofs, models, fault-injected runs, traces and broker recordings
	$(BIN) demo --out $(OUT)/demo

# Package internal/suite assigns each test to a suite. Many tests wait for servers, so two more
# packages run than there are cores, and the longest start first. make check runs vet.
PACKAGES  = ./impl/storage/record ./linearizability/probe ./cmd/purgelab ./traces/vectors/driver ./...
TESTFLAGS = -vet off -p $$(($$(nproc 2>/dev/null || sysctl -n hw.ncpu) + 2))
SUITE     = $(GO) run ./cmd/internal/testsuite -except "$(EXCEPT)" -out "$(OUT)"

# These targets keep temporary files in memory, unless the user has set TMPDIR. The nightly suite stays on the
# disk, whose slower fsync widens the races that it looks for.
test test-integration test-e2e check: export TMPDIR := $(shell .ci/tmpdir)

# .ci/install puts the servers into .tools.
export PATH := $(PATH):$(abspath .tools/postgres/bin):$(abspath .tools/seaweedfs/bin):$(abspath .tools/rabbitmq/bin)
export GO CHROMIUM
test-e2e test-nightly engines bench-engines: export PURGELABD_SLATEDB := $(abspath .tools/slatedb-0.17.0)

# The programs are built before the tests start, so that compiling them counts against no test's time limit.
test test-integration test-e2e test-nightly test-race: server
test test-integration test-e2e test-nightly test-race: export PURGELAB_TEST_PROGRAM := $(abspath $(BIN))
test test-integration test-e2e test-nightly test-race: export PURGELAB_TEST_SERVER := $(abspath $(SERVER))

test: tools ## the quick suite: go test ./...
	$(SUITE) quick $(PACKAGES) $(TESTFLAGS)

test-integration: tools ## the integration suite: the other deterministic tests; some need FUSE
	$(SUITE) integration $(PACKAGES) $(TESTFLAGS) -timeout 1h

servers:
	.ci/install $(SERVERS)

test-e2e: tools servers ## the end-to-end suite: install the SERVERS, and test with them
	PURGELAB_SERVERS="$(SERVERS)" $(SUITE) e2e $(PACKAGES) $(TESTFLAGS) -p 2 -timeout 1h

# Unless the user names the SERVERS, the nightly suite also replays the track record's scripts of these.
SCRIPT_SERVERS = $(if $(filter file,$(origin SERVERS)),pulsar rabbitmq)

test-nightly: tools ## the nightly suite, for several hours: exhaustive cases, a new seed, and races in the SERVERS
	.ci/install $(SERVERS) $(SCRIPT_SERVERS) leveldb
	PURGELAB_SERVERS="$(SERVERS)" $(SUITE) nightly $(PACKAGES) $(TESTFLAGS) -p 2 -timeout 8h
	for server in $(SCRIPT_SERVERS); do \
	  PURGELAB_SUITE=nightly PURGELAB_SERVERS=$$server $(GO) test ./linearizability/probe -count 1 -timeout 1h -run TestBrokersShowTheirRaces/$$server; \
	done

test-full: SERVERS = nats
test-full: SCRIPT_SERVERS =
test-full: test test-integration test-nightly ## the quick and integration suites, the nightly suite on NATS, the demo from an archive, and teeth
	.ci/installed-demo
	$(BIN) teeth --out $(OUT)/teeth.md

# The race detector runs the integration tests of these packages on the disk, and the quick tests of the probe.
CONCURRENT := ./impl/node ./cmd/purgelabd/internal/{server,peer,listen,httpapi,kafkaapi} \
  ./linearizability/probe/internal/{search,traffic,play/...,fault/...,adapter/external}

test-race: ## the concurrent packages of the probe and the server, under the race detector
	PURGELAB_SUITE=integration $(GO) test -race $(TESTFLAGS) $(CONCURRENT)
	TMPDIR="$$(.ci/tmpdir)" $(GO) test -race $(TESTFLAGS) -timeout 30m ./linearizability/probe

# race-packages compiles what test-race needs, and links and runs nothing.
race-packages:
	$(GO) list -race -test -deps -export $(CONCURRENT) ./linearizability/probe >/dev/null

# These targets run a part of a suite, most of them with larger parameters.
test-browser engines bench-engines: export PURGELAB_SUITE := e2e
prove replay mutations spec-mutations linearizability brokers planted agree crash-points: export PURGELAB_SUITE := nightly

test-browser: ## test the failure page in headless Chromium
	$(GO) test ./linearizability/report -count 1 -run TestBrowser

check: ## gofmt, vet, staticcheck and the rules of ARCHITECTURE.md
	@unformatted="$$(gofmt -l $$(git ls-files '*.go'))"; [ -z "$$unformatted" ] || { echo "gofmt: not formatted:" >&2; echo "$$unformatted" >&2; exit 1; }
	$(GO) vet ./...
	$(GO) run $(STATICCHECK) ./...
	$(GO) run ./cmd/lint

# The number of random specifications on which the prover is compared with TLC.
RANDOM_SPECS ?= 3000

prove: tools ## prove the self-contained modules with Z3, and test the prover against TLC and planted bugs
	$(BIN) spec prove
	$(GO) test -timeout 30m ./traces/tlc/proof -random $(RANDOM_SPECS)
	$(GO) test -timeout 30m ./traces/tlc/internal/...

spec: tools ## model-check the specification, smoke tier
	$(BIN) spec check --tier smoke

spec-full: tools ## model-check the specification, full tier: about twenty minutes
	$(BIN) spec check --tier full

spec-nightly: tools ## model-check the specification, full and nightly tiers
	$(BIN) spec check --tier nightly --timeout 2h

traces: build ## generate and validate traces of two runs of each design
	for d in ordered reset-record advance; do $(BIN) trace generate --design $$d --seed 1 --faults all --ops 100 --count 2 --out $(OUT)/traces/$$d; done
	$(BIN) trace validate $(OUT)/traces/*/*.ndjson

replay: tools ## replay behaviours of the specification on the implementation
	for m in ordered transfer in-place in-place-transfer advance transfer-advance reset-record reset-record-crashes transfer-reset; do $(BIN) trace behaviours --model sim-$$m --cover --out $(OUT)/replay; done
	for d in ordered in-place transfer advance transfer-advance reset-record transfer-reset; do $(BIN) trace behaviours --model sim-$$d-long --count $(REPLAYS) --out $(OUT)/replay; done
	for d in ordered-group in-place-group advance-group reset-record-group ordered-group-succession ordered-group-succession-messages ordered-group-rejoin advance-group-succession transfer-group transfer-group-succession transfer-advance-group transfer-reset-group agreed-log agreed-log-replicated agreed-log-persisted; do $(BIN) trace behaviours --model sim-$$d --count $(GROUPS) --steps 60 --out $(OUT)/replay; done
	$(BIN) trace replay $(OUT)/replay/*.ndjson
	$(GO) test ./traces/behaviours -run TestCoversAreShort -states 50000

traces-all: tools ## validate 2,160 traces of all designs, policies, cluster sizes and fault profiles, and 700 of varied runs
	rm -rf $(OUT)/traces-all
	seed=1; for d in ordered reset-record advance; do for m in replicated persisted; do for b in replicated persisted; do for n in 1 3 5; do for f in network process power storage all; do for c in 0 6; do \
	  $(BIN) trace generate --design $$d --messages $$m --bookmarks $$b --replicas $$n --faults $$f --compact-ops $$c --seed $$seed --ops 60 --count 6 --out $(OUT)/traces-all/$$d-$$m-$$b-$$n-$$f-$$c >/dev/null; seed=$$((seed + 6)); \
	done; done; done; done; done; done
	$(BIN) trace validate $(OUT)/traces-all/*/*.ndjson
	$(BIN) sweep --vary --variant= --seeds 1..500 --traces --out $(OUT)/traces-all/varied
	$(BIN) sweep --vary --variant in-place --seeds 1..200 --traces --out $(OUT)/traces-all/in-place

coverage: tools ## require traces and models to exercise every action: out/coverage.md
	$(BIN) trace coverage --out $(OUT)/coverage.md

mutations: tools ## corrupt valid traces and count the rejections: out/mutations.md, out/trace-defects.md
	$(GO) test ./traces -timeout 60m -v -run 'TestMutations|TestDefectsAreRejected' -mutations 1000 \
	  -mutations-page $(abspath $(OUT))/mutations.md -defects-page $(abspath $(OUT))/trace-defects.md

spec-mutations: tools ## mutate guards, effects and proved actions of the specification and require a check to notice (GUARDS=all: every guard)
	$(GO) test ./linearizability/selfcheck/guards -timeout 12h -run TestGuards -guards $(GUARDS) -guards-kept ../../../$(OUT)/spec-mutations -guards-page testdata/mutations.md -v
	$(GO) test ./linearizability/selfcheck/guards -timeout 2h -run TestEffects -effects . -guards-kept ../../../$(OUT)/spec-mutations -v
	$(GO) test ./traces/tlc/proof -timeout 2h -run TestMutants -mutants -v

# These tests check the histories of simulated runs, and compare the checkers on generated histories.
SEEDED := ./linearizability/run ./linearizability/check ./linearizability/foreign/contract

linearizability: tools ## the default sweep, and linearizability tests over SEEDS seeds
	$(BIN) sweep --fresh --out $(OUT)/sweep-default
	$(GO) test -timeout 0 -vet off $(SEEDED) -seeds $(SEEDS)

# Iggy has no package: set PURGELAB_IGGY.
brokers: ## install and start the BROKERS, and require PROBES fault-free probes of each to pass
	.ci/install $(BROKERS)
	PURGELAB_SERVERS="$(BROKERS)" $(GO) test ./linearizability/probe -count 1 -timeout 0 -v -run TestBrokers -skip ShowTheirRaces \
	  -runs $(PROBES) -rate $(RATE) -out "$(abspath $(OUT))/brokers"

planted: ## plant violations in passing probes of the PLANTED brokers, and require the checker to find all
	PURGELAB_SERVERS="$(PLANTED)" $(GO) test ./linearizability/probe -count 1 -timeout 0 -v -run TestPlantedViolations \
	  -out "$(abspath $(OUT))/planted"

server-probe-quick: build server ## run the shortest scripts on purgelabd, and probe three nodes under partitions and pauses
	$(BIN) probe purgelabd --exhaustive --steps 2 --force --out $(OUT)/server-probe/exhaustive
	$(BIN) probe purgelabd --nodes 3 --faults partition,pause --fault-interval 500ms --rate 1000 \
	  --duration 30s --force --out $(OUT)/server-probe/quick

server-probe: build server ## probe three purgelabd nodes under faults (needs FUSE), and require a defect to fail
	for design in ordered advance; do for seed in 1 2; do \
	  $(BIN) probe purgelabd --nodes 3 --design $$design --faults kill,pause,partition,power --fault-interval 400ms \
	    --duration 100s --clients 4 --rate 300 --seed $$seed --force --out $(OUT)/server-probe/$$design-$$seed; \
	done; done
	code=0; $(BIN) probe purgelabd --design advance --defect start-not-stored --duration 2s \
	  --force --out $(OUT)/server-probe/defect || code=$$?; [ $$code = 1 ]

STORAGE := ./cmd/purgelabd/internal/storage
COMMA   := ,

engine-tools engines bench-engines: export PURGELAB_SERVERS = purgelabd $(patsubst all,$(ALL_ENGINES),$(subst $(COMMA), ,$(ENGINES)))

engine-tools:
	.ci/install $(PURGELAB_SERVERS)

engines: engine-tools ## install and start what the storage ENGINES need; run scenarios and probes on each
	cd $(STORAGE) && $(GO) test -count 1 -timeout 30m -parallel 8
	$(SUITE) e2e $(STORAGE)/slatedb $(STORAGE)/slatestore ./cmd/purgelabd

bench-engines: engine-tools ## measure deletion and appends on the storage ENGINES
	cd $(STORAGE) && $(GO) test -run '^$$' -bench DeleteRecords -benchtime 5x -timeout 0
	cd $(STORAGE) && $(GO) test -run '^$$' -bench Append -benchtime 4x -timeout 0

agree: ## compare both checkers with exhaustive searches on small random histories, and with each other on runs with defects
	$(GO) test ./linearizability/check -run TestAgree$$ -v -timeout 0 -seeds 8400
	$(GO) test ./linearizability/foreign/contract -run 'Agree|FIFO|Allowance' -timeout 0 -seeds 400
	$(GO) test ./linearizability/selfcheck/teeth -run TestCheckersAgreeOnDefects -v -timeout 0 -seeds 400

sweep: build ## fault-injected runs over the seeds SWEEP: of three replicas, and with varied settings and variants
	$(BIN) sweep --seeds $(SWEEP) --replicas 3 --faults all --clients 4 --ops 300 --out $(OUT)/sweep
	$(BIN) sweep --seeds $(SWEEP) --vary --out $(OUT)/sweep-varied

policies: build ## sweep every durability policy and cluster size over the seeds POLICIES
	$(BIN) policies --seeds $(POLICIES) --out $(OUT)/policies

crash-points: ## fail the disk calls of short scripts in every way: about two CPU-hours, most of them in the last search
	$(GO) test ./linearizability/selfcheck/crashpoints -run TestMatrix/guided -crash-points -failfast -v -timeout 0
	$(GO) test ./linearizability/selfcheck/crashpoints -run 'TestTransfers$$' -crash-points -failfast -v -timeout 0
	$(GO) test ./impl/transfer -run EveryCrashPoint -crashes 1 -every 41 -v
	$(GO) test ./impl/replica -run InstallCrashPoints -every 1 -v -timeout 60m
	$(GO) test ./linearizability/selfcheck/crashpoints -run TestMatrix/exhaustive -crash-points -failfast -v -timeout 0

teeth-reasons: build ## show how the history checker classifies each defect: out/teeth-reasons.md
	$(BIN) teeth --reasons $(OUT)/teeth-reasons.md

teeth: tools ## switch on every defect and require the checks to catch it: out/teeth.md
	$(BIN) teeth --out $(OUT)/teeth.md

minimize: build ## shrink one failing run per defect: out/minimize.md
	$(BIN) minimize --defects $(OUT)/minimize.md

matrix: tools ## recompute the guarantee matrix and its embedded data (about 45 minutes): out/matrix.md
	$(BIN) matrix --force --out docs/guarantees.md --state $(OUT)/matrix
	$(GO) run ./cmd/purgelab matrix --embedded --out $(OUT)/matrix.md >/dev/null

vectors: tools ## generate the built-in test vectors again, after a change of their modules (about 3 minutes)
	PURGELAB_SUITE=integration $(GO) test -count 1 -timeout 30m ./traces/vectors/shipped -run TestSuitesEqualTheGeneratedOnes -update

benchmarks: ## measure the checker beside porcupine, and update docs/benchmarks.md
	$(GO) test ./linearizability/foreign/contract -run '^$$' -bench Figures -benchtime 1x -timeout 0 -figures $(abspath docs/benchmarks.md)

bench: benchmarks ## all benchmarks: checker, simulator, storage and the replica on real files
	$(GO) test -run '^$$' -bench AgainstBare -cpu 1 -benchtime 3x ./linearizability/run
	$(GO) test -run '^$$' -bench ErrorBranches -benchtime 1x -timeout 0 ./linearizability/selfcheck/crashpoints
	$(GO) test -run '^$$' -bench Coordinator -benchtime 2x ./cmd/internal/queue
	$(GO) test -run '^$$' -bench Workers -benchtime 2x ./cmd/purgelab
	$(GO) test -run '^$$' -bench ServerAppend -benchtime 20x ./linearizability/probe
	$(GO) test -run '^$$' -bench ServerDeleteRecords -benchtime 100x ./linearizability/probe
	$(GO) test -run '^$$' -bench ServerPurge -benchtime 3x ./linearizability/probe
	$(GO) test -run '^$$' -bench Recording -benchtime 5x ./linearizability/probe
	$(GO) test -run '^$$' -bench . -benchmem -cpu 1 -benchtime 200ms $$($(GO) list ./impl/... | grep -v /impl/node)
	$(GO) test ./impl/transfer -run '^$$' -bench Transfer -benchtime 1x -transfer-mib 1024
	$(GO) test -run '^$$' -bench Append -benchmem -benchtime 40000x ./impl/node
	$(GO) test -run '^$$' -bench PurgeWait -benchtime 9x ./impl/node
	$(GO) test -run '^$$' -bench Recovery -benchtime 1x ./impl/node
	$(GO) test -run '^$$' -bench . -benchtime 1x ./cmd/purgelabd

clean: ## remove bin and out
	rm -rf bin $(OUT)
