# The map of this repository: `make help`. CI runs the same targets.

SHELL      := /bin/bash
GO         ?= go
MODULE     := github.com/weirmq/weir
SEED       ?= 1
SEEDS      ?= 1..200
FUZZTIME   ?= 50000x
FUZZJOBS   ?= 2
EVIDENCE   ?= bin/evidence
STARTS     ?= 5
TRIES      ?= 200
JEPSEN_TIME ?= 5m

VERSITYGW    := v1.8.0
KAFKA_PYTHON := 3.0.12

# The tests in some files, as -run takes them.
tests = '^($(shell grep -hoE '^func Test[A-Za-z0-9_]+' $(1) | cut -c6- | paste -sd'|'))$$'

# The race detector sees nothing in the simulator, where one coroutine runs at a
# time, nor in what one task at a time calls: what judges histories and disks, and
# the state machine of metadata. The root tests only read source. Of the packages that
# are tested in simulated worlds it runs the tests on the real host. All run under `make test`.
SIMULATED = broker collector controller controller/drive controller/remote node objectstore rpc stream wal wal/objectwal
RACE_PKGS = $(filter-out $(addprefix $(MODULE)/,$(SIMULATED)),$(shell $(GO) list ./... | \
	grep -vE '^$(MODULE)($$|/sim|/bench|/check|/fsck|/metadata)'))
RACE_REAL = $(call tests,$(shell grep -l host/oshost $(addsuffix /*_test.go,$(SIMULATED))))

# Every package with tests behind the build tag; clients is a module of its own. Those that measure times run one at a time.
TIMED = ./crashtest ./jepsen
INTEGRATION_PKGS = $(filter-out $(TIMED),$(shell grep -rl --include='*_test.go' --exclude-dir=clients '^//go:build integration' . | \
	xargs -n1 dirname | sort -u))
INTEGRATION_TESTS = $(call tests,$(shell grep -l '^//go:build integration' $(addsuffix /*_test.go,$(INTEGRATION_PKGS))))

.DEFAULT_GOAL := help
.PHONY: help build test race stalled precompile sim sweep clusters mutants evidence report fuzz bench real jepsen integration clients tools lint vet generate clean

help: ## list these targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  %-12s %s\n", $$1, $$2}'

# Stamped with the commit whatever GOFLAGS say: reports name it.
build: ## build bin/weir
	$(GO) build -buildvcs=auto -o bin/weir ./cmd/weir

test: ## every test of this module, the rules of the repository included
	$(GO) test ./...

race: ## what runs on real threads, under the race detector
	$(GO) test -race -vet=off -timeout 30m $(RACE_PKGS)
	$(GO) test -race -vet=off -timeout 30m -run $(RACE_REAL) $(addprefix ./,$(SIMULATED))

# The test that stops its own process would be woken too early.
stalled: ## the tests on the real clock, in processes that stand still most of the time: finds who races it
	$(GO) test -exec "$(CURDIR)/.ci/stall" -count=1 -p 8 -timeout 30m -skip TestTheWholeProcessStops $(RACE_PKGS)
	$(GO) test -exec "$(CURDIR)/.ci/stall" -count=1 -p 8 -timeout 30m -run $(RACE_REAL) $(addprefix ./,$(SIMULATED))

precompile: ## what race and fuzz will run, into the build cache
	$(GO) list -race -export -test $(RACE_PKGS) $(addprefix ./,$(SIMULATED)) >/dev/null
	@GO="$(GO)" .ci/fuzz

sim: ## replay one seed: make sim SEED=7
	$(GO) run ./cmd/weir sim run --seed $(SEED)

sweep: ## many seeds, each twice in two processes: make sweep SEEDS=1..200
	$(GO) run ./cmd/weir sim sweep --seeds $(SEEDS)

clusters: ## worlds of several nodes, each seed twice: make clusters SEEDS=1..40
	$(GO) run ./cmd/weir sim sweep --cluster --seeds $(SEEDS)

bin/weir-mutants: FORCE # planted bugs are compiled in by this tag alone
	$(GO) build -buildvcs=auto -tags mutants -o $@ ./cmd/weir

FORCE:

mutants: bin/weir-mutants ## find every planted bug: one first seed, at most 50 seeds each
	bin/weir-mutants sim mutants --jobs 2 --starts 1 --most 50 --out bin/mutants
	$(GO) test -tags mutants -count=1 -run TestKeptPlansPass ./sim/run
	$(GO) test -tags mutants -count=1 -run TestEachPlantedBugIsFound ./wal/objectwal
	$(GO) test -tags mutants -count=1 -run TestEachCoveredBugIsFound ./wal ./stream ./broker ./metadata ./controller ./controller/lease ./sim/cluster

evidence: SEEDS = 1..1000
evidence: CLUSTERS = 1..300
evidence: FUZZTIME = 60s
evidence: build bin/weir-mutants ## what the report tells, and the report: well over an hour (a try: SEEDS=1..40 CLUSTERS=1..20 STARTS=2 TRIES=50 FUZZTIME=5s)
	@GO="$(GO)" EVIDENCE="$(EVIDENCE)" SEEDS="$(SEEDS)" CLUSTERS="$(CLUSTERS)" STARTS="$(STARTS)" TRIES="$(TRIES)" FUZZTIME="$(FUZZTIME)" .ci/evidence

report: build ## the correctness report from what make evidence has left
	bin/weir sim report --from $(EVIDENCE) --out $(EVIDENCE)

fuzz: ## every fuzz target for FUZZTIME, FUZZJOBS at a time with one worker each
	@GO="$(GO)" FUZZJOBS=$(FUZZJOBS) .ci/fuzz $(or $(FUZZTIME),$(error FUZZTIME is empty: give a time such as 20s)) $(FUZZJSON)

bench: ## throughput and latency beside bench/bare and the disk's own limit
	$(GO) run ./bench

real: bin/versitygw ## faults on real processes, counted for the report (needs root and strace)
	PATH="$(CURDIR)/bin:$$PATH" WEIR_REAL_JSON="$(abspath $(EVIDENCE))/real.json" \
		$(GO) test -tags integration -count=1 -parallel 6 -timeout 20m ./crashtest

jepsen: bin/versitygw ## a cluster of real processes under clients and faults: make jepsen JEPSEN_TIME=1h
	PATH="$(CURDIR)/bin:$$PATH" $(GO) test -tags integration -count=1 -timeout 0 -v ./jepsen -run TestCluster \
		-time $(JEPSEN_TIME) -out "$(abspath $(EVIDENCE))/jepsen" -evidence "$(abspath $(EVIDENCE))"

integration: clients bin/versitygw ## real clients, servers and faults against the real process (needs kcat, strace, cgo, Java)
	PATH="$(CURDIR)/bin:$$PATH" $(GO) test -tags integration -count=1 -p 2 -timeout 20m -run $(INTEGRATION_TESTS) $(INTEGRATION_PKGS)
	PATH="$(CURDIR)/bin:$$PATH" WEIR_REAL_JSON="$(abspath $(EVIDENCE))/real.json" \
		$(GO) test -tags integration -count=1 -p 1 -parallel 6 -timeout 20m $(TIMED)

clients: bin/python/kafka bin/java/pom.xml ## every client library against the real process
	cd clients && PYTHONPATH="$(CURDIR)/bin/python" WEIR_JAVA_CLIENT="$(CURDIR)/bin/java" \
		$(GO) test -tags integration -count=1 -parallel 6 -timeout 10m ./...

tools: bin/python/kafka bin/java/pom.xml bin/versitygw ## the Python client, the Java client and the S3 server of the integration tests

bin/versitygw:
	GOBIN="$(CURDIR)/bin" $(GO) install github.com/versity/versitygw/cmd/versitygw@$(VERSITYGW)

bin/python/kafka:
	python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore \
		--target bin/python 'kafka-python[snappy,lz4,zstd]==$(KAFKA_PYTHON)'

bin/java/pom.xml: clients/testdata/java/pom.xml
	mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory="$(CURDIR)/bin/java"
	cp $< $@

lint: vet ## formatting, vet and the rules of the repository
	@test -z "$$(gofmt -l .)" || { gofmt -l .; echo "run gofmt -w on the files above"; exit 1; }
	cd clients && $(GO) vet -tags integration ./...
	$(GO) test -count=1 .

vet: ## go vet, integration tests included: the tag adds files and takes none away
	$(GO) vet -tags integration ./...

generate: ## generated code again from its source (needs protoc)
	$(GO) generate ./...

clean: ## what building left behind
	rm -rf bin
