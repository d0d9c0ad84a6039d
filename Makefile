# Underlay: every command that a user or a contributor needs, in one place.
SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

BIN      := bin
COMMA    := ,
# A program does not start with a VERSION that is not vMAJOR.MINOR.PATCH, with or without a -suffix.
VERSION  ?= $(shell sed -n 's/^const Release = "\(.*\)"/\1/p' internal/version/version.go)
LDFLAGS  := -s -w -X k8s.io/component-base/version.gitVersion=$(VERSION)
GOLANGCI := $(BIN)/golangci-lint

# One variant of every dependency for build, lint and tests; the race detector
# needs another, with cgo. grpcnotrace leaves golang.org/x/net/trace out of gRPC,
# which nothing here turns on: its templates call methods by name, for which the
# linker has to keep every exported method of every type. Binaries are stripped, so
# the compiler need not write DWARF. internal/gocommand has the same for other modules.
VARIANT            := -tags=grpcnotrace -gcflags=all=-dwarf=false
export CGO_ENABLED ?= 0
export GOFLAGS     := $(filter-out $(VARIANT),$(GOFLAGS)) $(VARIANT)
# The compiler and the linker take less time on large packages when they collect garbage only near a limit.
GO                 := env GOGC=off GOMEMLIMIT=768MiB go

# The parts of the tests. A stage begins when the one before it has ended. Its lists, between
# bars, run beside each other: parts that wait for a cloud or a cluster beside parts that compute.
# Kubelets that get no processor count as lost, so nodes come later. dataplane counts lost packets, and runs alone.
STAGE_1 := unit | openstack
STAGE_2 := install | ovn e2e | simulator contract race
STAGE_3 := nodes | sanity
STAGE_4 := dataplane
PARTS   := $(filter-out |,$(STAGE_1) $(STAGE_2) $(STAGE_3) $(STAGE_4))
targets  = $(subst test-|,|,$(addprefix test-,$(1)))

# Some tests run on the simulator and on a real OpenStack alike. make test runs each of them once, and
# FULL=yes, like a part by itself, has the real one for all: see docs/developing/what-is-proven.md.
ONCE            = $(if $(FULL),,$(READY))
EACH_STORY_ONCE := -short -skip 'TestSettingsOfBalancersOnRealServices|(Balancers|Volumes|Client)OnTheSimulator'

# The packages of the parts. unit is all that no other part names.
PACKAGES_simulator := ./sandbox/openstack/... ./test/contract/openstackclient ./test/e2e/livepage
PACKAGES_sanity    := ./test/conformance/sanity/...
PACKAGES_e2e       := ./test/e2e
PACKAGES_install   := ./test/install/charts/... ./test/install/distributions ./test/install/manifests ./test/install/migrate ./test/install/release ./test/install/upgrade
PACKAGES_contract  := ./test/contract
PACKAGES_openstack := ./test/openstack/scenario
PACKAGES_nodes     := ./test/nodes ./test/internal/cmd/nodesctl
PACKAGES_dataplane := ./test/nodes
PACKAGES_ovn       := ./test/openstack/ovn ./test/nodes
NOT_NEUTRON        := attachments|auth|barbican|cinder|keystone|nova|octavia|servers?|tls
OTHER_PACKAGES      = $(foreach part,$(filter-out unit race,$(PARTS)),$(PACKAGES_$(part)))
NOT_UNIT            = $(or $(shell go list $(OTHER_PACKAGES)),$(error the packages of the tests are not found))
PACKAGES_unit       = $(filter-out $(NOT_UNIT),$(shell go list ./...))

# All tests of packages run without the race detector, which makes them ten times slower, and their
# coverage counts. Those of code that runs at the same time, which imports sync, run with it as well.
# e2e has the whole product with it. vet is lint's.
# The tests themselves do not inherit the compiler's settings.
go_test   = $(GO) test -vet=off -timeout 40m -exec 'env -u GOMEMLIMIT GOGC=$(1)'
TEST     := $(call go_test,100)
# Parts that compute leave the processor to those whose deadlines are real, and trade memory for it.
COMPUTE  := nice -n 5 $(call go_test,300)
PACKAGES_race = $(sort $(shell go list -f '{{range .Imports}}{{if or (eq . "sync") (eq . "sync/atomic")}}{{$$.ImportPath}} {{end}}{{end}}' \
	./cmd/... ./internal/... ./pkg/... ./sandbox/openstack/...))
# Tests of size, of whole tables and of whole demos: the race detector looks at the same code in all the others.
# ARefusedService…: the framework's node sync reads, without a lock, what its workers write of Services that fail.
LARGE    := ^Test(InvalidService_FollowsNodes|Scale_FiveHundredServices|HundredServices|RestartWithinBudget|Annotations_ChangedOrRemoved|Reconfigure_KeysChangedOrRemoved|RequestedAddress_ServedOrRefused|AtRestAPass|PortGroups_ManyServices|Faults_CrashAfterEveryCall|Faults_EveryCall|Lifecycle_EveryFault|Proxy_CountsCalls|EveryCall|Faults_KilledAfterEveryCall|BudgetColdStart|Budget200Nodes|Budget_GradualJoins|RouteLimit$$|PairsOnly_ThousandNodes|Demo_OnceFailureKeepsLogs|Demo_UserCluster|Simulate_Disks|GroupLifecycle_EveryFault|AtRest$$|Certificates_ExpiryWarnedOnce|Lifecycle_KilledAfterEveryCall|ThousandNodes|BudgetIdle)
WITHOUT   = $(if $(filter undefined,$(origin UNDERLAY_WITHOUT)),$(shell go run ./test/internal/cmd/requirements 2>/dev/null),$(UNDERLAY_WITHOUT))
REAL_CLOUD = $(if $(filter openstack,$(subst $(COMMA), ,$(WITHOUT))),,yes)
# Without disks, the packages whose tests use them are exempt from the minimum of coverage.
NEED_DISKS = $(shell go list -f '{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}} ' ./cmd/... ./internal/... ./pkg/... ./sandbox/... | \
	grep ' underlay/internal/testing/disk ' | cut -d' ' -f1 | paste -sd'|' -)
COVERED   = go run ./hack/coverage -min 80 -only '^underlay/(pkg|internal|sandbox|cmd/[^/]*/app)' -except '^underlay/internal/testing/$(if $(findstring disks,$(WITHOUT)),|^($(NEED_DISKS))$$)'
# What a shell knows of a cloud is not for tests that have a simulated one.
NO_CLOUD := env $(foreach name,$(filter OS_% UNDERLAY_OPENSTACK%,$(.VARIABLES)),-u $(name))
# Those that judge from outside say what they see, and are never taken from the cache.
OUTSIDE  := $(TEST) -v -count=1

# What one part needs by itself; READY says that it is there.
KUBERNETES = $(if $(READY),,kubernetes)

TESTBED  = go run ./test/internal/cmd/testbed $(OPENSTACK_FLAGS)
WITH_OVN = $(TESTBED) -with ovn,octavia run
WITH_AMPHORAE = $(TESTBED) -with ovn,octavia,barbican,amphora run

REGISTRY ?= registry.example.org/underlay
IMAGE    ?= $(REGISTRY)/openstack-cloud-controller-manager:$(VERSION)
DRIVER_IMAGE ?= $(REGISTRY)/cinder-csi-plugin:$(VERSION)

# Where make install puts things. DESTDIR goes before it, for who makes packages.
PREFIX      ?= /usr/local
INTO         = $(DESTDIR)$(PREFIX:~/%=$(HOME)/%)
INSTALLED   := underlay openstack-cloud-controller-manager cinder-csi-plugin
COMPLETIONS := bash:bash-completion/completions/underlay zsh:zsh/site-functions/_underlay fish:fish/vendor_completions.d/underlay.fish

.PHONY: help
help: ## Show this list
	@awk 'BEGIN {FS = ":.*## "} /^[a-z0-9-]+:.*## / {printf "  %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## Build the binaries into bin/
	$(GO) build -ldflags "$(LDFLAGS)" -o $(BIN)/ ./cmd/...

.PHONY: image push
image: ## Write the container images to bin/*.tar, without an engine (ONLY= one program's; ARCH=)
push: ## Build the container images and push them to REGISTRY (ONLY=, ARCH=; IMAGE_FLAGS=-h)
image push:
	@go run ./hack/image $(if $(filter push,$@),-push) -controller "$(IMAGE)" -driver "$(DRIVER_IMAGE)" -only "$(ONLY)" -arch "$(ARCH)" -ldflags "$(LDFLAGS)" -out $(BIN) $(IMAGE_FLAGS)

.PHONY: release
release: ## Write a release to dist/: binaries, images, charts, notes, checksums (REGISTRY= where the images will be; RELEASE_FLAGS=-h)
	go run ./hack/release -version "$(VERSION)" -registry "$(REGISTRY)" -ldflags "$(LDFLAGS)" $(RELEASE_FLAGS)

# Built where a source is newer, so that after make build sudo make install needs no Go.
$(BIN)/underlay: go.mod go.sum $(shell find cmd internal pkg sandbox -type f)
	$(MAKE) build

.PHONY: install
install: $(BIN)/underlay ## Install the binaries and completions for bash, zsh and fish below PREFIX (/usr/local)
	install -d "$(INTO)/bin"
	install $(INSTALLED:%=$(BIN)/%) "$(INTO)/bin/"
	for one in $(COMPLETIONS); do \
		file="$(INTO)/share/$${one#*:}"; \
		install -d "$${file%/*}"; \
		$(BIN)/underlay completion "$${one%%:*}" >"$$file"; \
		chmod 644 "$$file"; \
	done

.PHONY: uninstall
uninstall: ## Remove what make install put there, with the same PREFIX
	for one in $(INSTALLED:%=bin/%) $(foreach one,$(COMPLETIONS),share/$(lastword $(subst :, ,$(one)))); do \
		rm -f "$(INTO)/$$one"; \
	done

.PHONY: demo
demo: ## Three nodes, their pod routes and a live page, on a real Kubernetes and a simulated OpenStack
	$(GO) build -o $(BIN)/start-demo ./hack/demo
	@$(BIN)/start-demo $(DEMO_FLAGS)

.PHONY: kubernetes
kubernetes: build ## Build the real Kubernetes for demo and tests (once; cached by version)
	$(BIN)/underlay demo --build-only

.PHONY: nodes-build
nodes-build: $(KUBERNETES) ## Build what real nodes run beside the product: kubelets, CSI sidecars, flannel (once; cached)
	$(GO) build -o $(BIN)/nodesctl ./test/internal/cmd/nodesctl
	$(BIN)/nodesctl build

.PHONY: nodes-up
nodes-up: ## Three real kubelets, their pods and a simulated OpenStack, in namespaces of their own (root; NODES_FLAGS=-volumes adds volumes)
	$(GO) build -o $(BIN)/nodesctl ./test/internal/cmd/nodesctl
	$(BIN)/nodesctl up $(NODES_FLAGS)

.PHONY: nodes-down
nodes-down: ## End what nodes-up started and remove all of it
	$(GO) build -o $(BIN)/nodesctl ./test/internal/cmd/nodesctl
	$(BIN)/nodesctl down

.PHONY: test
test: ## Run every part of the tests that this machine can, and say what it cannot (FULL=yes: all on the real OpenStack)
	@set -- $${CC:-gcc}; command -v "$$1" >/dev/null || { echo 'The race detector needs a C compiler (on Debian: apt-get install gcc libc6-dev).' >&2; exit 1; }
	@without=$$(go run ./test/internal/cmd/requirements); case ",$$without," in *,nodes,*) ;; *) nodes=nodes-build ;; esac; \
	UNDERLAY_WITHOUT=$$without MAKE="$(MAKE)" hack/parts "kubernetes $${nodes:-}" \
		"$(call targets,$(STAGE_1))" "$(call targets,$(STAGE_2))" "$(call targets,$(STAGE_3))" "$(call targets,$(STAGE_4))"

.PHONY: test-full
test-full: ## All tests, each on a real OpenStack where it can, then those with real amphorae; starts and ends that OpenStack (root)
	$(TESTBED) -with ovn,octavia,barbican,cinder -loop-devices run $(MAKE) test FULL=yes
	$(MAKE) test-amphora
	$(MAKE) test-handover

# Processes of one thread, one more than there are cores, cost less than processes of many threads.
.PHONY: test-unit
test-unit: ## Packages by themselves; fails below 80 % coverage
	@$(NO_CLOUD) GOMAXPROCS=1 $(COMPUTE) -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) -parallel 2 -cover $(PACKAGES_unit) | $(COVERED)

.PHONY: test-race
test-race: ## Code that runs at the same time, with the race detector
	@$(NO_CLOUD) CGO_ENABLED=1 $(COMPUTE) -race -skip '$(LARGE)' $(PACKAGES_race)

.PHONY: test-simulator
test-simulator: ## The simulated OpenStack: its own tests, the openstack command, its page in a browser
	$(NO_CLOUD) $(TEST) -cover $(PACKAGES_simulator) | $(COVERED)

.PHONY: test-sanity
test-sanity: ## The CSI driver by csi-sanity, on the simulator, real block devices and mounts (root)
	$(NO_CLOUD) $(OUTSIDE) $(PACKAGES_sanity)

.PHONY: test-e2e
test-e2e: $(KUBERNETES) ## The product between a real Kubernetes and the simulator
	$(NO_CLOUD) CGO_ENABLED=1 $(TEST) -race -count=1 $(PACKAGES_e2e)

.PHONY: test-install
test-install: $(KUBERNETES) ## Manifests, charts, releases, and the clusters of other distributions, on a real Kubernetes
	$(NO_CLOUD) $(OUTSIDE) -p 2 $(PACKAGES_install)

.PHONY: test-contract
test-contract: ## What we rely on of OpenStack: the simulator, and the real one that openstack.env names
	$(TEST) -count=1 $(if $(ONCE),-skip TestRealOpenStack) $(PACKAGES_contract)

.PHONY: test-openstack
test-openstack: $(KUBERNETES) ## The product with 30 nodes on the real OpenStack that openstack.env names
	$(OUTSIDE) $(if $(ONCE),$(if $(REAL_CLOUD),$(EACH_STORY_ONCE))) $(PACKAGES_openstack)

.PHONY: test-nodes
test-nodes: $(KUBERNETES) ## Real kubelets, real pods, real packets (root)
	$(if $(ONCE),$(NO_CLOUD)) $(OUTSIDE) -p 1 -skip 'TestMoveFromFlannel|TestNodesOnOVN' $(PACKAGES_nodes)

.PHONY: test-dataplane
test-dataplane: $(KUBERNETES) ## A cluster that moves from flannel to routes, pods reachable throughout (root)
	$(if $(ONCE),$(NO_CLOUD)) $(OUTSIDE) -run TestMoveFromFlannel $(PACKAGES_dataplane)

.PHONY: test-ovn
test-ovn: $(KUBERNETES) ## Packets and load balancers over OVN; starts an OpenStack for them unless one is up (root)
	$(if $(READY)$(UNDERLAY_OPENSTACK_NAMESPACES),,$(WITH_OVN)) $(OUTSIDE) -p 1 -run '^Test(ThePathOfPods|Cluster|DualStack|NodesOnOVN)$$' $(PACKAGES_ovn)

.PHONY: test-amphora
test-amphora: $(KUBERNETES) ## Requests through real amphorae and HAProxy; starts an OpenStack for them unless one is up (root)
	$(if $(UNDERLAY_OPENSTACK_AMPHORAE),,$(WITH_AMPHORAE)) $(OUTSIDE) -timeout 90m -run '^TestAmphora_' ./test/openstack/ovn

.PHONY: test-handover
test-handover: $(KUBERNETES) ## An address and a volume move between two clusters; starts an OpenStack for them unless one is up (root)
	UNDERLAY_HANDOVER=yes $(TESTBED) -with ovn,octavia,cinder -loop-devices run $(OUTSIDE) -run '^TestHandover_' ./test/openstack/ovn

.PHONY: test-neutron
test-neutron: $(KUBERNETES) ## Only what depends on Neutron's plugin: its cases, and pod routes of real nodes (root)
	$(OUTSIDE) -run 'TestRealOpenStack|TestStaticPod' -skip 'TestRealOpenStack/^($(NOT_NEUTRON))$$' $(PACKAGES_contract) ./test/nodes

.PHONY: explore
explore: ## Search for histories in which load balancers or routes break a promise (TIME=30m; SEED= repeats a run)
	$(NO_CLOUD) $(TEST) -timeout 0 -count=1 -v -run '^TestExplore$$' ./test/explore -time $(or $(TIME),5m) -seed $(or $(SEED),0) $(EXPLORE_FLAGS)

.PHONY: cover
cover: ## Unit tests alone, with coverage: quicker than test
	go test -cover ./cmd/*/app ./pkg/... ./internal/... ./sandbox/... | go run ./hack/coverage -min 80

.PHONY: bench
bench: ## Run the benchmarks
	go test -run '^$$' -bench . -benchmem ./pkg/... ./internal/... ./sandbox/...

.PHONY: bench-scale
bench-scale: kubernetes ## Measure 500 Services on 50 nodes: calls, memory, processor time (15 minutes)
	go run ./test/bench/scale $(BENCH_FLAGS)

.PHONY: bench-dataplane
bench-dataplane: ## Measure pod routes against flannel's tunnel on real nodes (root; about 10 minutes)
	$(GO) build -o $(BIN)/bench-dataplane ./test/bench/dataplane
	$(BIN)/bench-dataplane $(BENCH_FLAGS)

.PHONY: bench-volumes
bench-volumes: build ## Measure the CSI driver: memory and CPU at rest, calls and time of what it does (7 minutes)
	go run ./test/bench/volumes $(BENCH_FLAGS)

.PHONY: lint
lint: $(GOLANGCI) ## Check style, size and correctness by linter
	GOGC=300 $(GOLANGCI) run ./...

$(GOLANGCI): hack/tools/go.mod hack/tools/go.sum
	cd hack/tools && $(GO) build -o $(CURDIR)/$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint

.PHONY: generate
generate: ## Update the generated reference pages and the files for nodes
	go run ./hack/docs
	go run ./hack/nodefiles

.PHONY: verify
verify: lint ## Check that the tree is tidy, formatted, generated and linted
	go mod tidy -diff
	cd hack/tools && go mod tidy -diff
	test -z "$$(gofmt -l cmd hack internal pkg sandbox test)"
	go run ./hack/docs -check
	go run ./hack/nodefiles -check

.PHONY: openstack-up
openstack-up: ## Start a real OpenStack on this machine, as root (OPENSTACK_FLAGS=-h says what can be set)
	$(TESTBED) up

.PHONY: openstack-fetch
openstack-fetch: ## Only download and install its packages, which openstack-up does otherwise
	$(TESTBED) fetch

.PHONY: openstack-down
openstack-down: ## End that OpenStack and remove its state; its packages stay for the next time
	$(TESTBED) down

.PHONY: clean
clean: ## Remove what was built here (not the Kubernetes cache)
	rm -rf $(BIN) dist coverage.out
