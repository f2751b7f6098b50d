# The parts of the gate (.ci/run) and of `make verify`, and the other long checks. The Makefile includes this file.

SEEDS      ?= 1..200
FUZZTIME   ?= 50000x
FUZZJOBS   ?= 2
EVIDENCE   ?= bin/evidence
JEPSEN_TIME ?= 5m
SOAK_TIME  ?= 30m
FRESH_TIME ?= 30m

# The tests in some files, as -run takes them.
tests = '^($(shell grep -hoE '^func Test[A-Za-z0-9_]+' $(1) | cut -c6- | paste -sd'|'))$$'
SELECT = $(GO) run ./internal/harness/selecttests
# Test names as a pattern, and the packages that define them. An unknown name is an error.
names = '^($(subst $() ,|,$(strip $(1))))$$'
packages = $(sort $(dir $(foreach name,$(1),$(or $(shell grep -rlw --include='*_test.go' '^func $(name)' .), \
	$(error .ci/checks.mk lists $(name), but no such test exists)))))

# The cloud SDKs are half of a first build, so `make test` leaves these packages to `make test-cloud`.
CLOUD_ADAPTERS = ./objectstore/thanosstore ./controller/elastic/fleet/awsfleet
TEST_PKGS = $(filter-out $(CLOUD_ADAPTERS),$(patsubst $(MODULE)%,.%,$(shell $(GO) list -find ./...)))

# The race detector sees nothing in the simulator, where one coroutine runs at a time, nor in what one task at a time
# calls: what judges histories and disks, and the state machines of metadata and the autoscaler. The repository rules
# only read source, and the servers of jepsen are other processes. Of the packages that are tested in simulated worlds
# it runs the tests on the real host. All run under `make test`.
SIMULATED = broker broker/objects/collector broker/node controller controller/drive controller/remote objectstore \
	internal/rpc wal wal/objectwal wal/stream \
	$(addprefix broker/internal/,admin kafka replica session storage) \
	$(addprefix broker/messaging/,amqp queueing remoting rocketmq sqs)
UNTHREADED = internal/repocheck|sim|jepsen|broker/node/commitpolicy|broker/fsck|controller/metadata|cmd/weir/internal/reference|controller/elastic/scale
RACE_PKGS = $(filter-out $(addprefix $(MODULE)/,$(SIMULATED)),$(shell $(GO) list ./... | \
	grep -vE '^$(MODULE)/($(UNTHREADED))'; $(GO) list ./sim/timeline/...))
# The gate selects single tests from the server's own packages. It leaves the commands, the test tools and the cloud SDKs
# to verify-race, because compiling and running those a second time would take longer than all the rest.
RACE_LATER = ./cmd/% ./weirtest ./internal/harness/% ./internal/bench/% ./broker/console/% $(CLOUD_ADAPTERS)
RACE_DIRS = $(RACE_PKGS:$(MODULE)%=.%)
RACE_GATE = $(filter-out $(RACE_LATER),$(RACE_DIRS)) $(addprefix ./,$(SIMULATED))
RACE_REAL = $(call tests,$(shell grep -l internal/host/oshost $(addsuffix /*_test.go,$(SIMULATED))))

# Unit tests that bound elapsed wall-clock time, or that need something to finish within a short real timeout.
# `make test` and `make race` skip them; `make timed` runs them both ways.
TIMED_TESTS = TestTheWholeProcessStopsBeforeTheCallThatThePlanNames TestAServerThatStopsReadingDoesNotHangAPut \
	TestClockSurvivesStepsAndSuspends TestTheEndOfAScopeEndsItsProgram TestMembershipKeepsItsPromisesOnTheLoopback \
	TestARealMachineKeepsThePromises TestALateSeedHoldsUpNoOther TestAChildThatFailsSaysWhy \
	TestAStuckTaskIsReportedWithItsStack TestAWorldThatMovesIsNotStuck TestASlowReaderOfTheTraceIsNotAStuckRun
UNTIMED = -skip $(call names,$(TIMED_TESTS))

# Integration tests are behind a build tag; clients is a module of its own. Packages in SERIAL measure time and run alone.
# The timeout allows the upgrade test to build every release with an empty cache.
INTEGRATION = PATH="$(CURDIR)/bin:$$PATH" $(GO) test -tags integration -vet=off -count=1 -timeout 45m
CLIENTS = cd jepsen/clients && PYTHONPATH="$(CURDIR)/bin/python" WEIR_JAVA_CLIENT="$(CURDIR)/bin/java" \
	$(GO) test -tags integration -vet=off -count=1 -parallel 6 -timeout 10m
CONFORMANCE = cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -count=1 -timeout 15m ./conformance
MESSAGING = cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -count=1 -timeout 30m ./messaging
SERIAL = ./jepsen/crashtest ./jepsen
INTEGRATION_PKGS = $(filter-out $(SERIAL),$(shell grep -rl --include='*_test.go' --exclude-dir=clients '^//go:build integration' . | \
	xargs -n1 dirname | sort -u))
INTEGRATION_TESTS = $(call tests,$(shell grep -l '^//go:build integration' $(addsuffix /*_test.go,$(INTEGRATION_PKGS))))

# The gate runs the client tests except TIMED_CLIENTS, and SMOKE_TESTS: short ones that do not assert elapsed time.
# `make verify` runs every other integration test, so a new test needs no entry here.
TIMED_CLIENTS = TestSIGTERMEndsInSecondsWithClientsInTheMiddle TestLargeBodiesOfManyConnectionsTakeTurns
SMOKE_TESTS = TestKillUnderLoadWithEverythingInTheWAL TestACleanStopLeavesEverythingInObjects \
	TestAVolumeLostWithRecordsTakesItsPartitionsOffline TestOneDamagedSuperblockIsWarnedOfTwoAreRefused \
	TestASecondServerOnTheFolderIsRefused TestANewerFormatIsRefused TestAForeignClusterIsRefused \
	TestAForeignWALVolumeIsRefused TestABlankMetadataVolumeIsRefused TestFsckNamesDamage TestFsckRefusesAFolderWithoutData \
	TestDeleteAllSendsBatchesThroughTheWrappers TestDevRunInjectsFaultsAndReturnsTheCommandsStatus \
	TestConformsOnARealServer TestAnInterruptedPutLeavesNothing TestWrongSettingsAreTerminalAndNamed

# The packages whose tests do less under -short. The gate has run all others whole.
SAMPLED_PKGS = $(sort $(dir $(shell grep -rlE --include='*_test.go' --exclude-dir=clients --exclude-dir=examples \
	'testtier\.|testing\.Short\b|rapid\.(Make)?Check' .)))

# Tests of real processes spend much of their time waiting, so `make verify` runs the simulations beside them, at a
# low priority. The targets of VERIFY_ALONE then get the whole machine: they need it all, or bound time or memory.
VERIFY_REAL = verify-integration verify-zones verify-messaging verify-import verify-ecosystem verify-rocketmq \
	verify-model verify-failover verify-kafka verify-sqs verify-delivery verify-dev-run
VERIFY_SIMULATED = mutants verify-seeds verify-kafka-worlds verify-other-worlds verify-test verify-stock-clients \
	verify-typical-bugs
VERIFY_ALONE = timed verify-crash verify-cluster verify-race verify-fuzz verify-dist verify-arm verify-newer-go
VERIFY = $(VERIFY_REAL) $(VERIFY_SIMULATED) $(VERIFY_ALONE)
# The wall-clock time for one seed, which may get only a small part of a core there.
BACKGROUND_TIMEOUT = --timeout 15m

.PHONY: test-cloud race stalled sweep clusters core fresh-seeds coverage overlay catches guards evidence
.PHONY: report-quick fuzz real jepsen soak stores cloudformation compose aws kubernetes chromium smoke gaps integration
.PHONY: clients tools golangci lint-scripts vulncheck actionlint baseline vet verify-worlds $(VERIFY)

test-cloud: ## run the unit tests of the GCS, Azure, OSS and EC2 adapters, on mocks
	@$(GO) test -short -vet=off $(UNTIMED) $(TESTFLAGS) $(CLOUD_ADAPTERS)
	@$(GO) test -vet=off -run $(call tests,cmd/weir/cloud_test.go) $(TESTFLAGS) ./cmd/weir

race: ## run the multithreaded tests under the race detector
	@selection=$$($(SELECT) threaded $(RACE_GATE)) && \
		$(GO) test -short -race -vet=off -timeout 30m $(UNTIMED) $(TESTFLAGS) $$selection

# The test that stops its own process would be woken too early.
stalled: ## find timing-dependent tests by repeatedly pausing the test processes
	$(GO) test -exec "$(CURDIR)/.ci/stall" -count=1 -p 8 -timeout 30m -skip TestTheWholeProcessStops $(RACE_PKGS)
	$(GO) test -exec "$(CURDIR)/.ci/stall" -count=1 -p 8 -timeout 30m -run $(RACE_REAL) $(addprefix ./,$(SIMULATED))

sweep: build ## simulate a single node, running each seed twice: make sweep SEEDS=1..200
	bin/weir sim sweep --seeds $(SEEDS) $(SWEEPFLAGS)

clusters: build ## simulate clusters, running each seed twice: make clusters SEEDS=1..40
	bin/weir sim sweep --cluster --seeds $(SEEDS) $(SWEEPFLAGS)

core: build ## simulate constant moves and losses of brokers, running each seed twice: make core SEEDS=1..40
	bin/weir sim sweep --core --seeds $(SEEDS) $(SWEEPFLAGS)

fresh-seeds: build ## run seeds that nobody has run, for FRESH_TIME in each topology
	bin/weir sim sweep --for $(FRESH_TIME) --double-every 10
	bin/weir sim sweep --for $(FRESH_TIME) --double-every 10 --cluster
	bin/weir sim sweep --for $(FRESH_TIME) --double-every 10 --core

coverage: SEEDS = 1..80
coverage: CLUSTERS = 1..85
coverage: COVER = $(addsuffix /...,./broker ./controller ./internal/rpc ./objectstore ./wal)
coverage: ## report the server code that seeds never reach: make coverage [SEEDS=1..80 CLUSTERS=1..85 COVER=./broker/...]
	@GO="$(GO)" .ci/coverage bin/coverage $(SEEDS) $(CLUSTERS) $(COVER)

# The overlay inserts the mutants; the tag adds the tests that need them.
WITH_MUTANTS = -overlay bin/overlay/overlay.json -tags mutants

overlay: ## apply the mutant edits to copies of the source in bin/overlay
	$(GO) run ./fault/mutant/overlay bin/overlay

bin/weir-mutants: overlay
	$(GO) build -buildvcs=auto $(WITH_MUTANTS) -o $@ ./cmd/weir

# Some mutants show in fewer than one seed of 200, so each is tried first on the seed that last caught it. The search
# updates a copy, because `make verify` must not change the source that it verifies.
CAUGHT = fault/mutant/caught.txt
mutants: bin/weir-mutants ## verify: the simulator detects every mutant, with its last seed or within 200 others
	mkdir -p bin/mutants && cp $(CAUGHT) bin/mutants/caught.txt
	bin/weir-mutants sim mutants --jobs 2 --most 200 $(BACKGROUND_TIMEOUT) --caught bin/mutants/caught.txt --out bin/mutants
	@cmp -s $(CAUGHT) bin/mutants/caught.txt || echo "Some mutants needed a search. Keep their new seeds with make catches."
	$(GO) test $(WITH_MUTANTS) -vet=off -count=1 -timeout 60m -run TestKeptPlansPass ./sim/run
	$(GO) test $(WITH_MUTANTS) -vet=off -count=1 -timeout 60m -run TestEachCoveredBugIsFound ./cmd/weir/internal/migrate
	$(GO) test $(WITH_MUTANTS) -vet=off -count=1 -timeout 60m -run TestEachCoveredBugIsFound $(addprefix ./broker/internal/,access/quota access/sasl clientmem groupcoord/offsetlog streamsgroup) ./controller/elastic/balance
	$(GO) test $(WITH_MUTANTS) -vet=off -count=1 -timeout 60m -run TestEachCoveredBugIsFound ./wal ./wal/objectwal ./wal/stream ./broker ./broker/internal/groupcoord/group $(addprefix ./broker/messaging/,amqp mqtt queueing rocketmq) ./broker/internal/zoneroute/tunnel ./broker/usage ./broker/node ./controller/metadata ./controller ./controller/drive ./controller/lease ./sim/cluster

catches: ## keep the seeds that the last make mutants had to search for
	cp bin/mutants/caught.txt $(CAUGHT)

guards: ## remove each guard of the core and record what notices; resumable: make guards [ONLY='sync wal:' GUARDFLAGS=-unnoticed]
	$(GO) run ./fault/mutant/guard/remove -only '$(value ONLY)' $(GUARDFLAGS) run

evidence: SEEDS = 1..1000
evidence: CLUSTERS = 1..300
evidence: FUZZTIME = 60s
evidence: ## build the full correctness report; over an hour (shorter: SEEDS=1..100 CLUSTERS=1..32 FUZZTIME=5s)
	$(GO) run ./cmd/weir sim report collect --out $(EVIDENCE) --seeds $(SEEDS) --cluster-seeds $(CLUSTERS) \
		--core-seeds $(CLUSTERS) --fuzz $(FUZZTIME)

# A report with a failure is kept too: running again until one passes would hide the first-run failure rate.
report-quick: build ## run fresh seeds for 3 minutes and replace docs/evidence/report.md: make report-quick [QUICK="--for 10m"]
	rm -f bin/report-quick/report.md
	bin/weir sim report quick $(QUICK); status=$$?; cp bin/report-quick/report.md docs/evidence/ && exit $$status

fuzz: ## run every fuzz target for FUZZTIME, FUZZJOBS at a time
	@GO="$(GO)" FUZZJOBS=$(FUZZJOBS) .ci/fuzz $(or $(FUZZTIME),$(error FUZZTIME is empty: give a time such as 20s))

real: bin/versitygw ## run the crash tests and record their faults for the report (needs root and strace)
	PATH="$(CURDIR)/bin:$$PATH" WEIR_REAL_JSON="$(abspath $(EVIDENCE))/real.json" \
		$(GO) test -tags integration -count=1 -parallel 6 -timeout 20m ./jepsen/crashtest

jepsen: bin/versitygw ## run a real cluster under load and faults: make jepsen JEPSEN_TIME=1h
	PATH="$(CURDIR)/bin:$$PATH" $(GO) test -tags integration -count=1 -timeout 0 -v ./jepsen -run TestCluster \
		-time $(JEPSEN_TIME) -out "$(abspath $(EVIDENCE))/jepsen" -evidence "$(abspath $(EVIDENCE))"

soak: bin/versitygw ## check that a real cluster's metadata and bucket level off under retention: make soak SOAK_TIME=1h
	$(INTEGRATION) -tags integration,soak -timeout 0 -v ./jepsen -run '^TestSoak$$' -soak $(SOAK_TIME)

stores: bin/versitygw bin/azurite-blob ## run the object store tests and weir check on versitygw, Azurite and the GCS and OSS mocks
	$(INTEGRATION) ./objectstore/... ./cmd/weir/internal/storecheck

cloudformation: bin/cfn-lint ## lint the CloudFormation template
	bin/cfn-lint --include-checks I --regions us-east-1 eu-west-1 --template deploy/aws/weir.yaml

compose: bin/docker-compose ## validate the Compose file with Compose's own parser; it runs no container
	bin/docker-compose --file deploy/compose/compose.yaml config --quiet

aws: cloudformation bin/moto_server bin/versitygw ## run the AWS tests and the template's commands on mocks
	$(INTEGRATION) ./controller/elastic/fleet/awsfleet

kubernetes: bin/versitygw $(KUBERNETES_TOOLS) ## test the Helm chart and the fleet provider on a real API server (needs micromamba)
	$(INTEGRATION) ./deploy/helm

# The packages of these tests would each link weir.
smoke: export WEIR_BIN = $(CURDIR)/bin/weir
smoke: build bin/python bin/python-rocketmq bin/java bin/versitygw ## run the examples and the short real-client and real-process tests (needs .ci/packages)
	$(CLIENTS) -skip $(call names,$(TIMED_CLIENTS)) ./...
	cd examples && $(GO) test -count=1 -timeout 30m ./...
	$(INTEGRATION) -p 1 -parallel 4 -run $(call names,$(SMOKE_TESTS)) $(call packages,$(SMOKE_TESTS))

verify-test: ## verify: the tests whose exhaustive loops the gate only samples
	@selection=$$($(SELECT) sampled $(SAMPLED_PKGS)) && $(GO) test -count=1 -tags nocloud -vet=off -timeout 60m \
		-skip $(call names,$(TIMED_TESTS) TestSmallWorlds) $(TESTFLAGS) $$selection

verify-newer-go: export GOTOOLCHAIN = $(NEWER_GO)
verify-newer-go: ## verify: make test and the examples on the newest release of Go, or on another: NEWER_GO=VERSION
	@$(MAKE) --no-print-directory test TESTFLAGS="-count=1 -timeout 30m $(TESTFLAGS)"
	cd examples && $(GO) test -count=1 -timeout 30m ./...

verify-seeds: SWEEP = bin/weir sim sweep --double-every 4 --canary=false $(BACKGROUND_TIMEOUT)
verify-seeds: build ## verify: seeds of each topology that the gate does not run, one in four in two processes
	$(SWEEP) --seeds 1001..1080
	$(SWEEP) --seeds 1001..1085 --cluster
	$(SWEEP) --seeds 1001..1100 --core --require-coverage

# A process runs one world at a time, so two processes share the setups whose protocol matches a pattern.
setups = set -o pipefail; bin/weir sim worlds --list | awk '$$1 ~ /$(1)/ { print $$2 }'
EACH_SETUP = GOMAXPROCS=1 xargs -P2 -n1 bin/weir sim worlds
GAPS = sim/internal/smallworld/gaps.txt

verify-worlds: build ## run every small world, which takes about 45 minutes on two cores; other latencies: SEED=2
	$(call setups,.) | $(EACH_SETUP) --seed $(SEED)

verify-kafka-worlds: build ## verify: every small world of the Kafka scenarios
	$(call setups,kafka) | $(EACH_SETUP) --seed $(SEED)

verify-other-worlds: build ## verify: a sixteenth of the other small worlds, which changes with each commit
	$(call setups,other) | $(EACH_SETUP) --seed $(SEED) --every 16 --offset $$(git rev-list --count HEAD)

# sort keeps the first line of each setup, which is the new one.
gaps: build ## run small worlds and rewrite their lines in the table of longest gaps: make gaps [SETUPS="kafka/object sqs"]
	@! grep -q '/[^ ]*/' <<<'$(SETUPS)' || { echo "SETUPS takes SCENARIO or SCENARIO/WAL: a line needs all events"; exit 1; }
	set -o pipefail; $(if $(SETUPS),echo '$(SETUPS)',$(call setups,.)) | $(EACH_SETUP) --gaps | tee bin/gaps.log
	sed -n 's/^gaps: //p' bin/gaps.log | LC_ALL=C sort -s -u -k1,1 -o $(GAPS) - $(GAPS)

timed: bin/python bin/java ## verify: unit and client tests that depend on wall-clock time
	$(GO) test -vet=off -count=1 -p 1 -run $(call names,$(TIMED_TESTS)) $(call packages,$(TIMED_TESTS))
	$(GO) test -vet=off -count=1 -p 1 -race -run $(call names,$(TIMED_TESTS)) $(filter-out ./sim/%,$(call packages,$(TIMED_TESTS)))
	$(CLIENTS) -run $(call names,$(TIMED_CLIENTS)) ./...

# The second command has the tests in which the selection has found no threads. It runs them in case that is wrong, for
# which a sample of their loops is enough.
verify-race: RACE = $(GO) test -race -vet=off -timeout 30m
verify-race: RACED = $(or $(word 2,$(shell $(SELECT) threaded $(RACE_GATE))),$(error the tests of the gate are unknown))
verify-race: UNRACED = -skip $(call names,$(TIMED_TESTS))'|$(RACED)'
verify-race: ## verify: the race detector on the tests that the gate has not selected, including the cloud adapters
	@$(RACE) $(UNTIMED) $(filter $(RACE_LATER),$(RACE_DIRS))
	@$(RACE) $(UNRACED) -short $(filter-out $(RACE_LATER),$(RACE_DIRS))
	@$(RACE) $(UNRACED) -run $(RACE_REAL) $(addprefix ./,$(SIMULATED))

verify-integration: cloudformation compose $(INTEGRATION_TOOLS) ## verify: object store servers, moto, Kubernetes and the remaining integration tests
	$(INTEGRATION) -p 2 -run $(INTEGRATION_TESTS) -skip $(call names,$(SMOKE_TESTS)) $(INTEGRATION_PKGS)

verify-kafka: bin/kafka/pom.xml bin/python bin/node/node_modules/kafkajs ## verify: compare responses and logs with Apache Kafka's, and run its tools against weir (needs Java 25)
	$(CONFORMANCE) -skip 'UnderFaults|Recipe$$|^TestImport'

verify-import: bin/kafka/pom.xml bin/flink/pom.xml bin/python bin/node/node_modules/kafkajs ## verify: weir import from Apache Kafka and back, with kills, stock clients, Flink and Streams (needs Java 25)
	$(CONFORMANCE) -run '^TestImport' -parallel 3 $(TESTFLAGS)

verify-ecosystem: bin/kafka/pom.xml bin/connect/pom.xml bin/iceberg/pom.xml ## verify: Kafka Connect, Iceberg's sink, MirrorMaker 2, Streams and a share consumer under faults; also Karapace: KARAPACE="python3 -m karapace"
	@test -n "$(KARAPACE)" || echo 'Skipping the Karapace recipe. To test it, install Karapace and set KARAPACE="python3 -m karapace".'
	$(CONFORMANCE) -run 'UnderFaults|Recipe$$' -karapace "$(KARAPACE)" $(TESTFLAGS)

verify-sqs: bin/moto_server bin/mns/pom.xml ## verify: compare SQS responses with moto's, and run Alibaba's Java SDK for MNS
	cd jepsen/clients && PATH="$(CURDIR)/bin:$$PATH" $(GO) test -tags integration,sqspeers -vet=off -count=1 -run 'TestSQSAgreesWithMoto|TestMNSJava' .

verify-messaging: bin/python-query bin/python-rocketmq ## verify: real clients of the other protocols on a cluster whose nodes are killed
	$(MESSAGING) -skip '^TestDeliveryAgrees|^TestJavaRemoting' $(TESTFLAGS)

verify-delivery: bin/rabbitmq bin/elasticmq/pom.xml ## verify: compare consumers' histories with RabbitMQ and ElasticMQ
	$(MESSAGING) -run '^TestDeliveryAgrees' -parallel 16 $(TESTFLAGS)

verify-model: bin/rabbitmq bin/elasticmq/pom.xml bin/mosquitto ## verify: check the reference model against RabbitMQ, ElasticMQ and mosquitto
	$(GO) test -tags model -vet=off -count=1 -timeout 30m ./sim/messaging/modelclient $(TESTFLAGS)

# The Kafka tests ask for exact mode themselves. Under its command the others run in that mode too, and a test fails if
# two runs of its first seed differ.
STOCK_SEEDS ?= 1-40
verify-stock-clients: ## verify: stock Go clients and their consumer groups in the simulator: STOCK_SEEDS=1-200
	cd jepsen/clients && WEIRTEST_SEED=$(STOCK_SEEDS) $(GO) test -tags simulated -vet=off -count=1 -timeout 60m $(TESTFLAGS) ./simulated
	cd jepsen/clients && WEIRTEST_SEED=1-2 $(GO) run $(MODULE)/weirtest/exact -tags simulated -vet=off -count=1 -timeout 60m $(TESTFLAGS) ./simulated

verify-typical-bugs: ## verify: the first 20 seeds find the bug of each of a dozen small applications, and pass its fix
	cd jepsen/clients && $(GO) test -tags simulated -vet=off -count=1 -timeout 60m $(TESTFLAGS) ./typicalbugs

verify-dev-run: build bin/python-example ## verify: weir dev run with the examples for pytest and JUnit (needs Java 25 and Maven)
	cd examples && PATH="$(CURDIR)/bin:$$PATH" PYTHONPATH="$(CURDIR)/bin/python-example" PYTHONDONTWRITEBYTECODE=1 \
		$(GO) test -tags languages -count=1 -timeout 30m -run DoubleCharge .

verify-zones: bin/kafka/pom.xml ## verify: Kafka clients in three zones, with zone routing under faults and with affinity alone
	cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -count=1 -timeout 30m ./zones $(TESTFLAGS)

verify-rocketmq: bin/rocketmq-tools4/pom.xml bin/rocketmq-tools5/pom.xml
verify-rocketmq: bin/rocketmq/pom.xml bin/rocketmq-remoting4/pom.xml bin/rocketmq-remoting5/pom.xml bin/rocketmq-spring/pom.xml ## verify: RocketMQ's Java and Go clients, and mqadmin
	cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -count=1 -timeout 20m -run 'TestJava|TestGoClient' ./rocketmq $(TESTFLAGS)
	$(MESSAGING) -run '^TestJavaRemoting' $(TESTFLAGS)

FAILOVER_JAVA = bin/kafka/pom.xml bin/failover-classes/Application.class

verify-failover: $(FAILOVER_JAVA) ## verify: after a silent loss, Kafka clients resume and the survivors' partitions are unharmed (needs unshare, ip and nft)
	cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -count=1 -timeout 30m ./failover $(TESTFLAGS)

# Compiled against the older client, the class runs with both.
bin/failover-classes/Application.class: jepsen/clients/internal/kafkaapp/java/Application.java bin/java3/pom.xml
	javac -proc:none -cp 'bin/java3/*' -d $(@D) $<

verify-crash: bin/versitygw ## verify: crashes, corruption and full disks on a real broker process
	$(INTEGRATION) -parallel 6 -skip $(call names,$(SMOKE_TESTS)) ./jepsen/crashtest

verify-cluster: bin/versitygw bin/java ## verify: failover, partition moves and faults on a real cluster
	$(INTEGRATION) -parallel 6 ./jepsen

verify-fuzz: ## verify: every fuzz target for 20 s, four at a time
	@GO="$(GO)" FUZZJOBS=4 .ci/fuzz 20s

verify-dist: ## verify: the tutorial, with a release archive and with go install from this Git repository
	@GO="$(GO)" .ci/verify-dist "$(VERSION)" "$$($(GO) env GOOS)/$$($(GO) env GOARCH)"

verify-arm: ## verify: a smoke test of the archive for Linux on arm64, under qemu
	@GO="$(GO)" .ci/verify-arm "$(VERSION)"

integration: clients cloudformation compose $(INTEGRATION_TOOLS) ## run all integration tests, short and long (needs root, micromamba and .ci/packages verify)
	$(INTEGRATION) -p 2 -run $(INTEGRATION_TESTS) $(INTEGRATION_PKGS)
	WEIR_REAL_JSON="$(abspath $(EVIDENCE))/real.json" $(INTEGRATION) -p 1 -parallel 6 $(SERIAL)

clients: bin/versitygw bin/python bin/python-rocketmq bin/java ## test every client library against a real broker process
	$(CLIENTS) ./...

tools: bin/python bin/python-rocketmq bin/java bin/versitygw $(GOLANGCI_BIN) $(SCRIPT_LINTERS) ## install the pinned test clients, S3 server and linters that .ci/run needs

golangci: baseline $(GOLANGCI_BIN) ## lint the Go files added since the first release: make golangci DIRS="broker stream"
	@.ci/golangci $(GOLANGCI_BIN) $(BASELINE) $(DIRS)

lint-scripts: baseline $(SCRIPT_LINTERS) ## lint the JavaScript, Python and shell added since the first release, and check JSDoc types (needs Node.js, Python and micromamba)
	@PATH="$(SCRIPT_LINTERS_PATH):$$PATH" .ci/lint-scripts $(BASELINE) $(DIRS)

vulncheck: ## look for known vulnerabilities in the code that weir calls (needs the Go vulnerability database)
	$(GO) run golang.org/x/vuln/cmd/govulncheck@$(GOVULNCHECK) ./...

actionlint: ## check the hosted workflows
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@$(ACTIONLINT)

baseline:
	@for commit in $(RELEASES); do \
		git cat-file -e $$commit || { echo "commit $$commit is not in this clone; run git fetch --unshallow"; exit 1; }; \
	done

vet: ## run go vet, including on integration tests
	$(GO) vet -tags integration,soak,fixtures,model ./...
	$(GO) vet -tags nocloud ./cmd/weir
