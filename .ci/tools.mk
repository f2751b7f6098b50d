# The pinned versions of the clients, servers and linters that tests need, and the rules that install them.

VERSITYGW    := v1.8.0
AZURITE      := 3.38.0
MOTO         := 5.2.7
CFN_LINT     := 1.65.0
KAFKA_PYTHON := 3.0.13
BOTO3        := 1.45.16
BOTO_QUERY   := 1.31.80
ALIYUN_MNS   := 1.3.0
PAHO_PYTHON  := 2.2.1
ROCKETMQ_PY  := 5.1.2
GRPCIO       := 1.86.1
KAFKAJS      := 2.2.4
KUBERNETES   := 1.34.3
ETCD         := 3.4.16
HELM         := 4.2.0
COMPOSE      := 5.5.1
MOSQUITTO    := 2.0.20
RABBITMQ     := 4.2.5
PIKA         := 1.5.2
CELERY       := 5.7.0
PROMETHEUS   := 2.34.0
GOLANGCI     := v2.16.0
GOVULNCHECK  := v1.11.0
ACTIONLINT   := v1.7.12
OXLINT       := 1.101.0
TYPESCRIPT   := 7.1.2
RUFF         := 0.17.9
SHELLCHECK   := 0.11.0

# Pinned tools are installed once, outside the clone, and linked into bin.
TOOLS ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/weir/tools
GOLANGCI_BIN := $(TOOLS)/golangci-lint-$(GOLANGCI)/golangci-lint

NPM_INSTALL = npm install --loglevel error --ignore-scripts --no-audit --no-fund
PIP_INSTALL = python3 -m pip install --quiet --disable-pip-version-check --root-user-action ignore --no-warn-conflicts

KUBERNETES_TOOLS  = bin/kube-apiserver bin/kube-controller-manager bin/etcd bin/helm
INTEGRATION_TOOLS = bin/versitygw bin/azurite-blob bin/moto_server bin/prometheus bin/promtool $(KUBERNETES_TOOLS) chromium

bin/versitygw: $(TOOLS)/versitygw-$(VERSITYGW)/versitygw
	mkdir -p bin && ln -sf $< $@

$(TOOLS)/versitygw-$(VERSITYGW)/versitygw:
	GOBIN="$(@D)" $(GO) install github.com/versity/versitygw/cmd/versitygw@$(VERSITYGW)

bin/azurite-blob: $(TOOLS)/azurite-$(AZURITE)/node_modules/.bin/azurite-blob
	mkdir -p bin && ln -sf $< $@

# --before pins Azurite's own dependencies.
$(TOOLS)/azurite-$(AZURITE)/node_modules/.bin/azurite-blob:
	$(NPM_INSTALL) --prefix "$(TOOLS)/azurite-$(AZURITE)" --before 2026-12-25 azurite@$(AZURITE)

bin/moto_server: $(TOOLS)/moto-$(MOTO)/moto_server
	mkdir -p bin && ln -sf $< $@

# The extra "server" would add the dependencies of every AWS service; EC2 and Auto Scaling need only Flask.
$(TOOLS)/moto-$(MOTO)/moto_server:
	$(PIP_INSTALL) --no-compile --upgrade --target "$(@D)/lib" moto==$(MOTO) flask==3.1.3 flask-cors==6.1.0
	printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 -S -m moto.server "$$@"\n' "$(@D)/lib" >$@
	chmod +x $@

bin/cfn-lint: $(TOOLS)/cfn-lint-$(CFN_LINT)/cfn-lint
	mkdir -p bin && ln -sf $< $@

$(TOOLS)/cfn-lint-$(CFN_LINT)/cfn-lint:
	$(PIP_INSTALL) --no-compile --upgrade --target "$(@D)/lib" cfn-lint==$(CFN_LINT)
	printf '#!/bin/sh\nPYTHONPATH="%s" exec python3 -S "%s" "$$@"\n' "$(@D)/lib" "$(@D)/lib/bin/cfn-lint" >$@
	chmod +x $@

# Programs from conda-forge. Each package is installed in $(TOOLS)/conda/NAME-VERSION.
bin/kube-apiserver bin/kube-controller-manager: $(TOOLS)/conda/kubernetes-server-$(KUBERNETES)/installed
bin/etcd: $(TOOLS)/conda/etcd-$(ETCD)/installed
bin/helm: $(TOOLS)/conda/kubernetes-helm-$(HELM)/installed
bin/prometheus: $(TOOLS)/conda/prometheus-$(PROMETHEUS)/installed
bin/prometheus $(KUBERNETES_TOOLS):
	mkdir -p bin && ln -sf $(<D)/$@ $@

bin/docker-compose: $(TOOLS)/conda/docker-compose-$(COMPOSE)/installed
	mkdir -p bin && ln -sf $(<D)/$@ $@

bin/rabbitmq: $(TOOLS)/conda/rabbitmq-server-$(RABBITMQ)/installed
	mkdir -p bin && ln -sfn $(<D) $@

bin/mosquitto: $(TOOLS)/conda/mosquitto-$(MOSQUITTO)/installed
	mkdir -p bin && ln -sf $(<D)/sbin/mosquitto $@

$(TOOLS)/conda/%/installed:
	@command -v micromamba >/dev/null || { echo "installing $* from conda-forge needs micromamba;" \
		"install it (https://mamba.readthedocs.io) and run make again"; exit 1; }
	rm -rf "$(@D)"
	micromamba create --quiet --yes --prefix "$(@D)" --override-channels --channel conda-forge \
		"$$(sed -E 's/-([^-]+)$$/==\1/' <<<$*)"
	touch $@

# conda-forge's prometheus lacks promtool. Debian's package is only unpacked, because installing it starts a server.
bin/promtool: $(TOOLS)/debian/prometheus/installed
	mkdir -p bin && ln -sf $(<D)/usr/$@ $@

$(TOOLS)/debian/%/installed:
	rm -rf "$(@D)" && mkdir -p "$(@D)"
	cd "$(@D)" && { apt-get download $* || { apt-get update -qq && apt-get download $*; }; }
	cd "$(@D)" && dpkg-deb --extract $*_*.deb . && rm $*_*.deb
	touch $@

chromium:
	@command -v chromium >/dev/null || { echo "the console tests need chromium; run .ci/packages verify"; exit 1; }

$(GOLANGCI_BIN):
	GOBIN="$(@D)" $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(GOLANGCI)

# The linters of the other languages. Each is one program, so its version pins everything.
OXLINT_BIN     := $(TOOLS)/oxlint-$(OXLINT)/node_modules/.bin/oxlint
TSC_BIN        := $(TOOLS)/typescript-$(TYPESCRIPT)/node_modules/.bin/tsc
RUFF_BIN       := $(TOOLS)/ruff-$(RUFF)/bin/ruff
SHELLCHECK_DIR := $(TOOLS)/conda/shellcheck-$(SHELLCHECK)
SCRIPT_LINTERS := $(OXLINT_BIN) $(TSC_BIN) $(RUFF_BIN) $(SHELLCHECK_DIR)/installed
SCRIPT_LINTERS_PATH := $(dir $(OXLINT_BIN)):$(dir $(TSC_BIN)):$(dir $(RUFF_BIN)):$(SHELLCHECK_DIR)/bin

$(OXLINT_BIN):
	$(NPM_INSTALL) --prefix "$(TOOLS)/oxlint-$(OXLINT)" oxlint@$(OXLINT)

$(TSC_BIN):
	$(NPM_INSTALL) --prefix "$(TOOLS)/typescript-$(TYPESCRIPT)" typescript@$(TYPESCRIPT)

$(RUFF_BIN):
	$(PIP_INSTALL) --upgrade --target "$(TOOLS)/ruff-$(RUFF)" ruff==$(RUFF)

# Sets of Python packages. RocketMQ's client has its own, because it brings many packages. So has the release of
# botocore that speaks SQS's query protocol and has move tasks.
PYTHON_CLIENTS  := $(TOOLS)/python/clients-$(KAFKA_PYTHON)-$(BOTO3)-$(ALIYUN_MNS)-$(CELERY)-$(PIKA)-$(PAHO_PYTHON)/installed
PYTHON_ROCKETMQ := $(TOOLS)/python/rocketmq-$(ROCKETMQ_PY)-$(GRPCIO)/installed
PYTHON_QUERY    := $(TOOLS)/python/botocore-$(BOTO_QUERY)/installed
PYTHON_EXAMPLE  := $(TOOLS)/python/example-$(firstword $(shell cksum examples/python/requirements.txt))/installed

$(PYTHON_CLIENTS): REQUIREMENTS = 'kafka-python[snappy,lz4,zstd]==$(KAFKA_PYTHON)' boto3==$(BOTO3) botocore==$(BOTO3) \
	aliyun-mns-sdk==$(ALIYUN_MNS) celery==$(CELERY) pika==$(PIKA) paho-mqtt==$(PAHO_PYTHON)
$(PYTHON_ROCKETMQ): REQUIREMENTS = rocketmq-python-client==$(ROCKETMQ_PY) grpcio==$(GRPCIO)
$(PYTHON_QUERY): REQUIREMENTS = botocore==$(BOTO_QUERY)
$(PYTHON_EXAMPLE): REQUIREMENTS = -r examples/python/requirements.txt
$(PYTHON_CLIENTS) $(PYTHON_ROCKETMQ) $(PYTHON_QUERY) $(PYTHON_EXAMPLE):
	rm -rf "$(@D)"
	$(PIP_INSTALL) --target "$(@D)" $(REQUIREMENTS)
	touch $@

# The directory is named by the content of the POM, whose modification time is new in every clone.
JAVA_CLIENT := $(TOOLS)/java-$(firstword $(shell cksum jepsen/clients/testdata/java/pom.xml))/installed
$(JAVA_CLIENT):
	mvn -q -B -f jepsen/clients/testdata/java/pom.xml dependency:copy-dependencies -DoutputDirectory="$(@D)"
	touch $@

# The links are phony, so that they follow a version back as well as forward.
.PHONY: bin/python bin/python-rocketmq bin/python-query bin/python-example bin/java
bin/python: $(PYTHON_CLIENTS)
bin/python-rocketmq: $(PYTHON_ROCKETMQ)
bin/python-query: $(PYTHON_QUERY)
bin/python-example: $(PYTHON_EXAMPLE)
bin/java: $(JAVA_CLIENT)
bin/python bin/python-rocketmq bin/python-query bin/python-example bin/java:
	@mkdir -p bin && rm -rf $@ && ln -s "$(<D)" $@

# KafkaJS has no dependencies, so its version pins everything.
bin/node/node_modules/kafkajs:
	$(NPM_INSTALL) --prefix bin/node --no-package-lock kafkajs@$(KAFKAJS)

bin/kafka/pom.xml: jepsen/clients/conformance/testdata/pom.xml
bin/java3/pom.xml: jepsen/clients/internal/kafkaapp/java/java3.pom.xml
bin/connect/pom.xml: jepsen/clients/conformance/testdata/connect.pom.xml
bin/iceberg/pom.xml: jepsen/clients/conformance/testdata/iceberg.pom.xml
bin/flink/pom.xml: jepsen/clients/conformance/testdata/flink.pom.xml
bin/mns/pom.xml: jepsen/clients/testdata/mns/pom.xml
bin/elasticmq/pom.xml: jepsen/clients/messaging/testdata/elasticmq.pom.xml
bin/rocketmq/pom.xml: jepsen/clients/rocketmq/testdata/pom.xml
bin/rocketmq-server/pom.xml: jepsen/clients/messaging/testdata/rocketmq.pom.xml
bin/rocketmq-remoting4/pom.xml: jepsen/clients/rocketmq/testdata/remoting4.pom.xml
bin/rocketmq-remoting5/pom.xml: jepsen/clients/rocketmq/testdata/remoting5.pom.xml
bin/rocketmq-spring/pom.xml: jepsen/clients/rocketmq/testdata/spring.pom.xml
bin/rocketmq-tools4/pom.xml: jepsen/clients/rocketmq/testdata/tools4.pom.xml
bin/rocketmq-tools5/pom.xml: jepsen/clients/rocketmq/testdata/tools5.pom.xml
bin/rocketmq-tools4/pom.xml bin/rocketmq-tools5/pom.xml \
bin/rocketmq-remoting4/pom.xml bin/rocketmq-remoting5/pom.xml bin/rocketmq-spring/pom.xml \
bin/rocketmq/pom.xml bin/rocketmq-server/pom.xml bin/iceberg/pom.xml bin/flink/pom.xml \
bin/kafka/pom.xml bin/java3/pom.xml bin/connect/pom.xml bin/mns/pom.xml bin/elasticmq/pom.xml:
	rm -rf $(@D)
	mvn -q -B -f $< dependency:copy-dependencies -DoutputDirectory="$(CURDIR)/$(@D)"
	cp $< $@
