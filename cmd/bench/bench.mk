# The measurements. docs/evidence/benchmarking.md has their methods. The Makefile includes this file.

.PHONY: bench compare-release stock-tools clientbench bench-failover failover-tools

bench: bin/kafka/pom.xml ## measure throughput and latency (needs Java 25); one profile: BENCH='--only store' or '--only kafka'
	$(GO) run ./cmd/bench --kafka-jars bin/kafka $(BENCH)

# RocketMQ listens on every interface, so it gets a network namespace that has only loopback.
ISOLATED_BENCH = cd jepsen/clients/messaging && WEIR_BIN="$(CURDIR)/bin/weir" unshare --map-root-user --net \
	sh -c 'ip link set lo up && exec "$$@"' sh ../../../bin/messaging.test -test.run '^$$' -test.benchtime 1x
PEERS = bin/kafka/pom.xml bin/mosquitto bin/rabbitmq bin/elasticmq/pom.xml bin/rocketmq-server/pom.xml

messaging-tools: build
	cd jepsen/clients && $(GO) test -tags integration,kafka -vet=off -c -o ../../bin/messaging.test ./messaging

# The parts of make figures. Each prints its results, and saves them in FIGURES under the name of its target.
# PEER_PARTS make up the table of peers, in its order. Each of TABLE_PARTS has a table of its own, between markers with
# its name.
FIGURES ?= bin/figures
PROTOCOL_PARTS = $(addprefix figures-,kafka mqtt amqp sqs rocketmq remoting)
PEER_PARTS = figures-one-node figures-three-nodes $(PROTOCOL_PARTS) figures-deletion figures-partitions
TABLE_PARTS = $(addprefix figures-,stock-30ms stock-realistic object-wal zonal delayed-store backlog-reader \
	routed-cpu fan-out bulk-topics controllers-small controllers-large simulator)
FIGURE_PARTS = $(PEER_PARTS) $(TABLE_PARTS)
ROWS = $(abspath $(FIGURES))/$@.json
BENCH_PART = WEIR_BIN="$(CURDIR)/bin/weir" $(GO) run ./cmd/bench --rows "$(ROWS)"
# Kafka takes longer to create and delete 1,000 partitions than a run lasts, so that load is left to `make bench`.
KAFKA_PART = $(BENCH_PART) --kafka-jars bin/kafka --skip '1,000 partitions'
RECORD = WEIR_BIN="$(CURDIR)/bin/weir" bin/figures-tool record "$(ROWS)"
.PHONY: messaging-tools figures figures-table figures-tool $(FIGURE_PARTS)

figures: ## run or resume the measurements of docs/evidence/performance.md, and write its tables and chart; under two hours on an idle machine; docs/evidence/benchmarking.md lists its parts
	@test -z "$$(git status --porcelain)" || { echo "the page names a commit: commit or stash your changes first"; exit 1; }
	@.ci/verify "$(FIGURES)" $(FIGURE_PARTS) || \
		{ echo "make figures repeats the failed parts; make figures-table publishes failed cells as such"; exit 1; }
	@$(MAKE) --no-print-directory figures-table

figures-table: ## write those tables, the chart and the README's table of speed from the parts that have been measured
	$(GO) run ./cmd/bench/figures publish . "$(FIGURES)" $(FIGURE_PARTS)

REFERENCE_DAY = --zones 3 --keyed --zone-routing --wal object --controller-capacity 0.8 --prices usd --machine m6in.large \
	--store-latency 30ms --byte-scale 65536
.PHONY: reference-day
reference-day: build ## simulate a whole day on the recommended cluster, and write its report and chart to docs; about two hours
	GOMEMLIMIT=$${GOMEMLIMIT:-13GiB} bin/weir sim reference $(REFERENCE_DAY) --out bin/reference-day > bin/reference-day.txt || \
		{ cat bin/reference-day.txt; exit 1; }
	cp bin/reference-day.txt docs/evidence/reference-day.txt
	cp bin/reference-day/chart.svg docs/images/reference-day.svg

$(PROTOCOL_PARTS): figures-%: messaging-tools $(PEERS)
	$(ISOLATED_BENCH) -test.bench Compare -window 5s -protocols $* -rows "$(ROWS)" $(BENCH)

figures-one-node: build bin/kafka/pom.xml
	$(KAFKA_PART) --only 'kafka,' $(BENCH)

figures-three-nodes: build bin/kafka/pom.xml
	$(KAFKA_PART) --only 'kafka cluster,' $(BENCH)

figures-deletion: build
	$(BENCH_PART) --only deletion $(BENCH)

figures-partitions: build
	$(BENCH_PART) --only 'idle partitions, 1000000 ' --short $(BENCH)

$(TABLE_PARTS): build figures-tool

figures-tool:
	$(GO) build -o bin/figures-tool ./cmd/bench/figures

figures-stock-30ms: stock-tools
	$(RECORD) bin/clientbench stock -stores 30ms -keys yes $(BENCH)

figures-stock-realistic: stock-tools
	$(RECORD) bin/clientbench stock -stores realistic -keys yes -partitions 64 $(BENCH)

figures-object-wal: stock-tools
	$(RECORD) bin/clientbench targets -zonal no $(BENCH)

figures-zonal: clientbench
	$(RECORD) bin/clientbench targets -zonal yes $(BENCH)

figures-delayed-store:
	$(RECORD) $(GO) run ./cmd/bench --only 'delayed store, 128' $(BENCH)

figures-backlog-reader: bin/kafka/pom.xml
	$(RECORD) $(GO) run ./cmd/bench --only isolation --kafka-jars bin/kafka $(BENCH)

figures-routed-cpu:
	$(RECORD) $(GO) -C jepsen/clients test -tags integration,kafka -vet=off -run '^$$' -bench RoutedCPU -benchtime 1x ./zones $(BENCH)

figures-fan-out: messaging-tools
	$(RECORD) env -C jepsen/clients/messaging ../../../bin/messaging.test -test.run '^$$' -test.bench '^BenchmarkFanOut$$' \
		-test.benchtime 1x -test.count 3 $(BENCH)

figures-bulk-topics:
	$(RECORD) $(GO) test -tags integration -vet=off -run '^$$' -bench BulkTopics -benchtime 3x ./jepsen $(BENCH)

CONTROLLERS = $(GO) run ./cmd/bench/controllers --binary "$(CURDIR)/bin/weir" --dir /dev/shm --window 15s

figures-controllers-small:
	$(RECORD) $(CONTROLLERS) $(BENCH)

figures-controllers-large:
	$(RECORD) $(CONTROLLERS) --metadata-mib 24 --partitions 10000 --weir '--memory 1248MiB' $(BENCH)

# sed turns the sweep's line about its speed into a table.
figures-simulator: SPEED = ^time: .*: (\S+)x real, .* (\S+) events.s, (\S+) operations.s.*
figures-simulator: TABLE = | Times real time | Events/s | Operations/s |\n| --- | --- | --- |\n| \1 | \2 | \3 |
figures-simulator:
	$(RECORD) bash -o pipefail -c \
		"bin/weir sim sweep --load S --double=false --seeds 1..12 $(BENCH) | sed -E 's#$(SPEED)#$(TABLE)#'"

# With WEIR_BIN, these two measure that binary, and weir is not built.
compare-release: $(if $(WEIR_BIN),,build) clientbench ## measure this tree beside the latest release in about 8 minutes; less: BENCH='-rows produce,backlog -wals volume'
	@mkdir -p "$(FIGURES)"
	@set -o pipefail; bin/clientbench release -release $(lastword $(RELEASES)) $(BENCH) | tee "$(FIGURES)/$@.txt"

bench-failover: $(if $(WEIR_BIN),,build) failover-tools ## run or resume the measurement of what clients see when a broker leaves (needs unshare, ip and nft); less: BENCH='-systems weir -events silent'
	@bin/failoverbench $(BENCH)

stock-tools: clientbench bin/kafka/pom.xml bin/rocketmq-remoting5/pom.xml bin/node/node_modules/kafkajs

clientbench:
	@cd jepsen/clients && $(GO) build -o ../../bin/clientbench ./bench

failover-tools: $(FAILOVER_JAVA)
	@cd jepsen/clients && $(GO) build -o ../../bin/failoverbench ./failover
