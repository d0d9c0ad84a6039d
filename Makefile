# Underlay: every command that a user or a contributor needs. `make help` lists them.
SHELL       := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.PHONY: $(shell sed -n 's/^\([a-z][a-z0-9-]*\):.*/\1/p' Makefile)

# A program does not start with a VERSION that is not vMAJOR.MINOR.PATCH, with or without a -suffix.
VERSION  := $(or $(VERSION),$(shell sed -n 's/^const Release = "\(.*\)"/\1/p' internal/version/version.go))
LDFLAGS  := -s -w -X k8s.io/component-base/version.gitVersion=$(VERSION)
REGISTRY ?= registry.example.org/underlay
IMAGE    ?= $(REGISTRY)/openstack-cloud-controller-manager:$(VERSION)
DRIVER_IMAGE ?= $(REGISTRY)/cinder-csi-plugin:$(VERSION)
BIN      := bin
SOURCES  := cli cmd hack internal pkg sandbox test

DEMO_PROGRAMS := underlay openstack-cloud-controller-manager
DEMO_PACKAGES := ./cmd/openstack-cloud-controller-manager ./hack/demo/run-demo

PREFIX   ?= /usr/local
INTO      = $(DESTDIR)$(PREFIX:~/%=$(HOME)/%)
# The CSI driver runs only on Linux.
HOST_OS     := $(or $(GOOS),$(shell uname -s))
INSTALLED   := underlay openstack-cloud-controller-manager $(if $(filter Linux linux,$(HOST_OS)),cinder-csi-plugin)
PLUGINS     := kubectl-underlay kubectl_complete-underlay
COMPLETIONS := bash:bash-completion/completions/underlay zsh:zsh/site-functions/_underlay fish:fish/vendor_completions.d/underlay.fish

# Builds, images, releases and labs share one variant of every dependency, as does sandbox/gocommand. grpcnotrace drops
# templates for which the linker would keep every exported method. Binaries are stripped, and need no DWARF.
VARIANT            := -tags=grpcnotrace -gcflags=all=-dwarf=false
export CGO_ENABLED ?= 0
export GOFLAGS     := $(filter-out $(VARIANT),$(GOFLAGS)) $(VARIANT)

# Demo, make test and lint share a second variant, in which only the standard library is optimized. Nothing that is
# installed, released or measured is built with it. .ci/run needs the first variant anyway, and turns this one off.
QUICK_VARIANT ?= '-gcflags=all=-dwarf=false -N -l' -gcflags=std=-dwarf=false
QUICK         := env GOFLAGS="$$GOFLAGS $(QUICK_VARIANT)"

# A plain go test skips the labs.
export UNDERLAY_LABS := all

# The compiler and the linker are faster when they collect garbage only near a limit. Do not start tests through -exec: the
# go command retries a start that fails with "text file busy" only if it starts the test program itself.
RARE_GC    := env GOGC=off GOMEMLIMIT=768MiB
GO         := $(RARE_GC) go
TEST_FLAGS := -vet=off -timeout 40m -toolexec '$(RARE_GC)'

# TEST prints a line for each package. LAB prints all that its tests see. No target uses cached results (-count=1), because
# Go's test cache does not track what a child process reads.
SUMMARY := go tool -modfile=hack/tools/go.mod gotestsum --format=pkgname --format-hide-empty-pkg
TEST    := $(SUMMARY) -- $(TEST_FLAGS) -count=1
LAB     := go test $(TEST_FLAGS) -count=1 -v

# NO_CLOUD hides the shell's cloud from a command. The others start a real OpenStack for a command, unless one is up.
NO_CLOUD     := env $(foreach name,$(filter OS_% UNDERLAY_OPENSTACK%,$(.VARIABLES)),-u $(name))
TESTBED       = go run ./test/internal/cmd/testbed $(OPENSTACK_FLAGS)
WITH_OVN      = $(if $(UNDERLAY_OPENSTACK_NAMESPACES),,$(TESTBED) -with ovn,octavia run)
WITH_L3AGENT  = $(if $(UNDERLAY_OPENSTACK_HOSTS),,$(TESTBED) -with l3agent run)
WITH_AMPHORAE = $(if $(UNDERLAY_OPENSTACK_AMPHORAE),,$(TESTBED) -with ovn,octavia,barbican,amphora run)

# UNIT are the packages that no lab runs.
UNIT = $(shell go list ./... | grep -vE '^underlay/test/(alerts|conformance|contract|e2e|guests|install|nodeconfig|nodes|oidc|openstack|servers|internal/helm|internal/cmd/nodesctl)')

# quick_test runs the packages $(1), and no labs but those on the Kubernetes of the demo.
# The slowest of QUICK_PACKAGES start first. test/week has only a slow test, so it is not even linked.
quick_test     = $(NO_CLOUD) UNDERLAY_LABS=demo UNDERLAY_SLOW=$(SLOW) GOGC=300 $(QUICK) $(SUMMARY) --hide-summary=skipped -- $(TEST_FLAGS) -short -p 4 -count=1 $(1)
QUICK_PACKAGES = ./test/e2e ./pkg/loadbalancer ./cli/commands/cleanup ./test/agreement ./test/servers $(filter-out underlay/test/week,$(UNIT))

# importing lists the packages in whose fields $(1) or $(2) of `go list` an import matches $(3).
importing = $(shell go list -f '{{.ImportPath}} {{join .$(1) " "}} {{join .$(2) " "}} ' \
	./cmd/... ./cli/... ./internal/... ./pkg/... ./sandbox/openstack/... | grep -E ' ($(3)) ' | cut -d' ' -f1)

# CONCURRENT packages import sync; test-short runs the RACED ones, which are those of the controllers.
# The tests of handover are too slow for the race detector.
CONCURRENT = $(filter-out underlay/cli/handover,$(call importing,Imports,Imports,sync|sync/atomic))
RACED      = $(filter-out underlay/cmd/% underlay/cli/%,$(CONCURRENT))

# The service controller of k8s.io/cloud-provider v0.37.4 writes its cache without a lock (controller.go:339), which any
# test with node changes can hit. Only that package is left uninstrumented.
RACE := -race -gcflags=k8s.io/cloud-provider/controllers/service=-race=false

help:
	@awk -F ':.*## ' ' \
		/^##@ / { printf "%s%s\n", groups++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z0-9-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Every day

build: ## Build the binaries into bin/
	@for link in $(DEMO_PROGRAMS:%=$(BIN)/%); do [ ! -L $$link ] || rm $$link; done
	$(GO) build -ldflags "$(LDFLAGS)" -o $(BIN)/ $(INSTALLED:%=./cmd/%)
	@touch $(BIN)/.built

demo: ## Run Underlay on a real Kubernetes and a simulated OpenStack
	@echo 'Building the simulated OpenStack, and downloading modules.'
	@go list -deps ./cmd/... >/dev/null 2>&1 & trap "kill $$! 2>/dev/null || true" EXIT; \
		$(QUICK) $(GO) build -o $(BIN)/start-demo ./hack/demo
	@$(QUICK) $(BIN)/start-demo $(DEMO_FLAGS)

test: ## Run the quick tests, without root (PACKAGES=, SLOW=1)
ifneq ($(PACKAGES),)
	@$(call quick_test,$(PACKAGES))
else
	@echo 'Building the programs and the tests; the first results take a minute or more.'
	@$(MAKE) --silent build-demo DEMO_PACKAGES='$(DEMO_PROGRAMS:%=./cmd/%) ./hack/controlplane'
	@$(BIN)/demo/controlplane
	@$(call quick_test,$(QUICK_PACKAGES))
	@echo 'Skipped tests are slow, or need root or a program: make test-full runs them.'
endif

verify: lint ## Check lint, format and generated files
	go mod tidy -diff && cd hack/tools && go mod tidy -diff
	test -z "$$(gofmt -l $(SOURCES))"
	@$(QUICK) bash -exc 'go run ./hack/docs -check; go run ./hack/nodefiles -check'

IMAGE_ARGS = -controller "$(IMAGE)" -driver "$(DRIVER_IMAGE)" -only "$(ONLY)" -arch "$(ARCH)" \
	-ldflags "$(LDFLAGS)" -out $(BIN) $(IMAGE_FLAGS)

image: build ## Write the container images to bin/*.tar (ONLY=, ARCH=)
	@go run ./hack/image $(IMAGE_ARGS)

install: $(BIN)/.built ## Install binaries and shell completions (DESTDIR=, PREFIX=)
	install -d "$(INTO)/bin"
	install $(INSTALLED:%=$(BIN)/%) "$(INTO)/bin/"
	for one in $(PLUGINS); do ln -sf underlay "$(INTO)/bin/$$one"; done
	for one in $(COMPLETIONS); do file="$(INTO)/share/$${one#*:}"; install -d "$${file%/*}"; \
		$(BIN)/underlay completion "$${one%%:*}" >"$$file"; chmod 644 "$$file"; done

# Built only where a source is newer, so that sudo make install needs no Go after make build. install asks for
# .built, because the programs can be links to the demo's.
$(BIN)/.built $(BIN)/underlay $(BIN)/cinder-csi-plugin: go.mod go.sum $(shell find cli cmd internal pkg sandbox -type f)
	$(MAKE) build

##@ Build and release

push: ## Push the images to REGISTRY (ONLY=, ARCH=, IMAGE_FLAGS=-h)
	@go run ./hack/image -push $(IMAGE_ARGS)

release-tests: ## What CI leaves to a release: older upgrades, slow race tests
	$(NO_CLOUD) $(LAB) -timeout 90m ./test/install/upgrade
	@$(MAKE) --no-print-directory test-race SHORT=

RELEASE_ARGS = -version "$(VERSION)" -registry "$(REGISTRY)" -only "$(ONLY)" -ldflags "$(LDFLAGS)" \
	$(if $(PLATFORMS),-platforms "$(PLATFORMS)") $(RELEASE_FLAGS)

release: ## Write a release to dist/ (REGISTRY=, RELEASE_FLAGS=-h)
	go run ./hack/release $(RELEASE_ARGS)

publish: ## Release, and push images and charts to REGISTRY (PLATFORMS=)
	go run ./hack/release -publish -tag "$(TAG)" $(RELEASE_ARGS)

attach: ## Attach dist/ to the GitHub release of TAG (needs gh)
	hack/release/attach "$(TAG)" dist

vulncheck: ## Look for known vulnerabilities (needs the internet)
	go tool -modfile=hack/tools/go.mod govulncheck $(or $(VULNCHECK_ARGS),./cmd/...)

generate: ## Update the reference pages and the files for nodes
	$(QUICK) $(GO) run ./hack/docs
	$(QUICK) $(GO) run ./hack/nodefiles

docs: ## Build the manual as a site into bin/site (needs mkdocs)
	@command -v mkdocs >/dev/null || { echo 'This needs MkDocs with its theme Material (on Debian: apt-get install mkdocs mkdocs-material).' >&2; exit 1; }
	PYTHONDONTWRITEBYTECODE=1 mkdocs build
	@echo 'To read and search it: python3 -m http.server --bind 127.0.0.1 --directory $(BIN)/site'

lint: $(BIN)/golangci-lint ## Run the linters
	$(QUICK) GOGC=300 $< run ./...

$(BIN)/golangci-lint: hack/tools/go.mod hack/tools/go.sum
	cd hack/tools && $(GO) build -o $(CURDIR)/$@ github.com/golangci/golangci-lint/v2/cmd/golangci-lint

build-demo: ## Build the demo's binaries, unoptimized, into bin/demo/
	$(QUICK) $(GO) build -ldflags "$(LDFLAGS)" -o $(BIN)/demo/ $(DEMO_PACKAGES)
	@for one in $(DEMO_PROGRAMS); do [ -e $(BIN)/$$one ] || ln -sf demo/$$one $(BIN)/; done

kubernetes: build ## Build the real Kubernetes for labs and benchmarks (once)
	$(BIN)/underlay demo --build-only

uninstall: ## Remove what make install put there
	for one in $(INSTALLED:%=bin/%) $(PLUGINS:%=bin/%) $(foreach one,$(COMPLETIONS),share/$(lastword $(subst :, ,$(one)))); do rm -f "$(INTO)/$$one"; done

clean: ## Remove what was built here, but not the Kubernetes cache
	rm -rf $(BIN) dist coverage.out

##@ All tests (root on Debian)

# Each part of test-full runs alone too. Its lists run beside each other; the parts of the first take turns at one test bed.
# test-unit plays the explorer's fixed histories. With TIME, it also searches for new ones.
PARTS := test-on-amphorae test-cilium test-l3agent test-verify test-dns test-handover test-onlink test-on-ml2 test-on-ceph test-on-ovn \
	| test-disks test-sanity test-guides test-simulator test-kubernetes test-install test-e2e test-storage test-release test-zed test-oidc \
	test test-short test-plain test-darwin test-unit test-race test-guests test-node-config \
	$(if $(TIME),| explore) \
	test-servers

# ALONE are the parts that start after all others have ended, because their virtual machines need both cores.
ALONE := test-servers

test-full: ## Install what the tests below need, and run them (PARTS=)
	hack/packages buildah:buildah busybox:busybox chromium:chromium dropbear:dropbear-bin gpg:gpg gpg-agent:gpg-agent nc.openbsd:netcat-openbsd \
		qemu-system-x86_64:qemu-system-x86 ssh:openssh-client systemd-analyze:systemd wget:wget
	CI=true hack/parts '$(filter-out $(ALONE),$(PARTS))' $(filter $(ALONE),$(PARTS))

##@ Tests without a cloud

# The tests of a parent package also cover its parts: LOOP_PARTS, and the packages below spec.
LOOP       := underlay/pkg/loadbalancer
LOOP_PARTS := $(LOOP)/internal/observe,$(LOOP)/internal/replace,$(LOOP)/internal/report

# Outside of CI, packages whose tests need disks are exempt from the minimum of coverage.
NEED_DISKS = $(call importing,TestImports,XTestImports,underlay/internal/testing/disk)
EXEMPT     = ^underlay/internal/testing/|^$(LOOP)/(internal/(observe|replace|report)$$|spec/internal/)$(if $(CI),,$(subst $() ,,$(patsubst %,|^%$$,$(NEED_DISKS))))

# Processes of one thread, one more than there are cores, cost less than processes of many threads.
COVER = $(NO_CLOUD) GOMAXPROCS=1 GOGC=300 nice -n 5 $(SUMMARY) --format=standard-quiet \
	-- $(TEST_FLAGS) -count=1 -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) -parallel 2 -cover

test-unit: ## All tests of packages; fails below 80 % coverage
	@{ $(COVER) -coverpkg $(LOOP)/spec/... $(LOOP)/spec; \
		$(COVER) $(filter-out $(LOOP) $(LOOP)/spec,$(UNIT)); \
		$(COVER) -coverpkg $(LOOP),$(LOOP_PARTS) $(LOOP); } | \
		go run ./hack/coverage -min 80 -only '^underlay/(cli|pkg|internal|sandbox|cmd/[^/]*/app)' -except '$(EXEMPT)'

test-short: ## What make test leaves to CI: crashes, the race detector
	@SHORT=1 hack/parts test-slow test-race

# CRASH_TESTS fail or kill a controller at each of its calls. They are too large for the race detector.
CRASH_TESTS := -run '^Test(Faults|(Group)?Lifecycle)_' ./pkg/loadbalancer ./pkg/routes ./pkg/volumes/controller

test-slow: ## The part of test-short without the race detector
	@$(NO_CLOUD) UNDERLAY_WITHOUT=all GOGC=300 $(SUMMARY) --hide-summary=skipped -- $(TEST_FLAGS) \
		-short -count=1 -p 3 ./test/e2e ./sandbox/demo ./test/week
	@$(NO_CLOUD) GOGC=300 $(TEST) $(CRASH_TESTS)

# A lab that does not skip builds or installs something into the cache folder, which stays empty otherwise.
LAB_PACKAGES = ./sandbox/cluster ./sandbox/demo ./sandbox/kubernetes $(filter-out $(UNIT),$(shell go list ./test/...))

test-plain: ## The labs skip under a plain go test, and build nothing
	@cache=$$(mktemp -d); trap 'rm -rf "$$cache"' EXIT; \
		$(NO_CLOUD) UNDERLAY_LABS= GOCACHE="$$(go env GOCACHE)" XDG_CACHE_HOME="$$cache" $(QUICK) \
		$(SUMMARY) --hide-summary=skipped -- $(TEST_FLAGS) -timeout 5m -count=1 $(LAB_PACKAGES); \
		! find "$$cache" -mindepth 1 -maxdepth 2 | sed 's/^/A lab did not skip, and wrote /' | grep .

test-darwin: ## Compile the tree and its tests for macOS on arm64
	GOOS=darwin GOARCH=arm64 $(QUICK) $(GO) list -export -test ./... >/dev/null

flakes: ## make test, repeated and shuffled under load (TIME=20m)
	@$(QUICK) $(GO) run ./hack/controlplane
	@$(NO_CLOUD) UNDERLAY_LABS=demo $(QUICK) hack/flakes $(or $(TIME),20m) $(or $(PACKAGES),$(QUICK_PACKAGES))

# The low priority lets labs that run at the same time meet their deadlines. SHORT skips the tests that make test skips.
RACE_TEST = $(NO_CLOUD) $(if $(SHORT),UNDERLAY_LABS=demo) CGO_ENABLED=1 GOGC=300 nice -n 10 $(SUMMARY) --hide-summary=skipped -- \
	$(TEST_FLAGS) -timeout 60m -short -count=1 $(RACE)

# pkg/loadbalancer takes longer than all other packages together, so two processes share its tests.
FIRST_HALF := '^Test[A-N]'

test-race: ## The race detector (SHORT=1: only the quick tests)
	@set -- $${CC:-gcc}; command -v "$$1" >/dev/null || { echo 'The race detector needs a C compiler (on Debian: apt-get install gcc libc6-dev).' >&2; exit 1; }
	@$(RACE_TEST) $(filter-out underlay/pkg/loadbalancer,$(if $(SHORT),$(RACED),$(CONCURRENT)))
	@printf '%s\n' -run -skip | xargs -P 2 -I FILTER $(RACE_TEST) FILTER $(FIRST_HALF) ./pkg/loadbalancer

test-e2e: ## End to end on a real API server (SHORT=1: fewer cases)
	$(NO_CLOUD) CGO_ENABLED=1 $(TEST) -race $(if $(SHORT),-skip FixEndsOutage) ./test/e2e

test-simulator: ## The simulator with the openstack command, and in a browser
	$(NO_CLOUD) $(TEST) ./sandbox/openstack/... ./test/contract/openstackclient ./test/e2e/livepage

test-guides: ## The commands of the tutorial and the everyday guides
	$(NO_CLOUD) $(LAB) ./test/e2e/guides

# With -short, only the latest release is compiled and upgraded.
INSTALL_ALL   := ./test/install/... ./test/internal/helm ./test/alerts
INSTALL_SHORT := -short ./test/install/upgrade ./test/install/charts ./test/install/manifests ./test/alerts

test-install: ## Charts, alerts, upgrades, releases (SHORT=1: as in CI)
	$(NO_CLOUD) $(LAB) -p 2 -skip Containerfiles $(if $(SHORT),$(INSTALL_SHORT),$(INSTALL_ALL))

test-kubernetes: ## Other Kubernetes versions (micromamba; VERSIONS=1.38)
	$(NO_CLOUD) hack/other-kubernetes $(VERSIONS)

explore: ## Search for histories that break a promise (TIME=30m, SEED=)
	$(NO_CLOUD) $(LAB) -timeout 0 -run '^TestExplore$$' ./test/explore -time $(or $(TIME),5m) -seed $(or $(SEED),0) $(EXPLORE_FLAGS)

##@ Tests on real nodes and disks (root)

# KUBERNETES selects another version. The assignment is a command of its own, so that a failed build stops the recipe.
WITH_KUBERNETES = $(if $(KUBERNETES),KUBEBUILDER_ASSETS=$$(hack/get-kubernetes $(KUBERNETES)); export KUBEBUILDER_ASSETS;)

test-nodes: ## Kubelets, pods, packets (CASES=pattern, KUBERNETES=1.38)
	$(WITH_KUBERNETES) $(LAB) -p 1 -timeout 90m -run '$(CASES)' -skip 'Release_|Flannel|Cilium|OVN|L3Agent|Amphora|Verify_Snapshots' ./test/nodes ./test/internal/cmd/nodesctl

test-node-config: ## The output of node-config with containerd 1.7 and 2.x
	$(NO_CLOUD) $(LAB) ./test/nodeconfig

test-dataplane: ## The same nodes move from flannel to routes without loss
	$(LAB) -run Flannel ./test/nodes

test-release: ## The README's installation, a release, the Containerfiles
	$(NO_CLOUD) $(LAB) -p 1 -run '^Test(Release_OnNodes|Containerfiles)$$' ./test/nodes ./test/install/release

test-disks: ## The packages whose tests format and mount loop devices
	$(NO_CLOUD) $(TEST) $(NEED_DISKS)

test-sanity: ## The CSI driver by csi-sanity
	$(NO_CLOUD) $(LAB) ./test/conformance/sanity/...

test-storage: ## The CSI driver by Kubernetes' storage suite (CASES=pattern)
	$(NO_CLOUD) $(LAB) -timeout 120m -run '^TestStorage$$/($(CASES))' ./test/conformance/kubernetes

test-guests: ## The node service in QEMU guests with Linux 6.1 and 6.12
	$(NO_CLOUD) $(LAB) -timeout 150m ./test/guests

##@ Tests on the simulator, and on the cloud of openstack.env if the shell has it

test-contract: ## What Underlay expects of OpenStack (SHORT=1: simulator only)
	$(TEST) $(if $(SHORT),-short) ./test/contract

test-openstack: ## Scenarios (SHORT=1: each on one cloud, with few nodes)
	$(LAB) $(if $(SHORT),-short) ./test/openstack/scenario

test-neutron: ## What depends on Neutron's plugin (root)
	$(LAB) -run 'RealOpenStack|StaticPod' -skip 'RealOpenStack/^(attachments|auth|barbican|cinder|keystone|nova|octavia|servers?|tls)$$' ./test/contract ./test/nodes

##@ Tests that start a real OpenStack (root)

test-ovn: ## Packets and load balancers over OVN (SHORT=1: no costs)
	$(WITH_OVN) $(LAB) -p 1 -timeout 120m -run '^TestOVN_|OnOVN$$' $(if $(SHORT),-skip 'Cost|RouteTime') ./test/openstack/ovn ./test/nodes

test-l3agent: ## Packets through Neutron's L3 agent
	$(WITH_L3AGENT) $(LAB) -p 1 -timeout 60m -run '^TestRoutes$$|OnL3Agent$$' ./test/openstack/l3agent ./test/nodes

test-amphora: ## Requests through real amphorae
	$(WITH_AMPHORAE) $(LAB) -timeout 90m -run '^TestAmphora_' ./test/openstack/ovn

test-services: ## Load balancers by Kubernetes' own suite (CASES=pattern)
	$(WITH_AMPHORAE) $(LAB) -timeout 120m -run '^TestLoadBalancers_$(PROTOCOL)/($(CASES))' ./test/conformance/kubernetes

test-ingress: ## Traefik behind a real amphora (needs micromamba)
	$(WITH_AMPHORAE) $(LAB) -run '^Test(Ingress_|ReplacementCostOnAmphorae)' ./test/nodes

test-cilium: ## The real Cilium on routes, and its migration from VXLAN
	hack/packages clang-19:clang-19 bpftool:bpftool tcpdump:tcpdump
	$(WITH_AMPHORAE) $(LAB) -timeout 120m -run '^TestCilium_' ./test/nodes

test-verify: ## underlay verify against real faults
	$(TESTBED) -with l3agent run $(LAB) -timeout 60m -run '^TestVerify_L3Agent' ./test/nodes
	$(TESTBED) -with ovn,octavia,cinder -loop-devices run $(LAB) -timeout 60m -run '^TestVerify_OVN' ./test/nodes
	$(TESTBED) -with cinder,ceph -loop-devices run $(LAB) -timeout 60m -run '^TestVerify_Snapshots' ./test/nodes

test-dns: ## Pods resolve names through CoreDNS and Neutron's DHCP agent
	$(TESTBED) -with l3agent,dhcp run $(LAB) -run '^TestDNS_' ./test/nodes

test-onlink: ## On-link routes on OVN and ML2/OVS
	$(TESTBED) -with ovn,octavia run $(LAB) -p 1 -timeout 90m -run '^TestOnLink_' ./test/openstack/onlink ./test/nodes
	$(TESTBED) -with l3agent run $(LAB) -run '^TestOnLink_TwoNodes$$' ./test/openstack/onlink

test-servers: ## The Terraform example and the tutorial on virtual machines
	$(TESTBED) -with ovn,octavia,cinder,libvirt run $(LAB) -timeout 120m ./test/servers $(SERVERS_FLAGS)

test-handover: ## An address and a volume move between two clusters
	UNDERLAY_HANDOVER=yes $(TESTBED) -with ovn,octavia,cinder -loop-devices run $(LAB) -run '^TestHandover_' ./test/openstack/ovn

test-zed: ## The scenarios on OpenStack Zed
	hack/older-openstack

test-oidc: ## Logins through OpenID Connect on a Keystone behind Apache
	$(NO_CLOUD) $(LAB) ./test/oidc

test-on-ovn: ## Scenarios, contract and real nodes on one cloud with OVN
	$(TESTBED) -with ovn,octavia,barbican,cinder -loop-devices run hack/parts test-openstack 'test-nodes | test-ovn test-contract' test-dataplane

test-on-ceph: ## Volumes, backups and Cinder's contract on Ceph
	$(TESTBED) -with barbican,cinder,ceph -loop-devices run $(LAB) -p 1 \
		-run '^Test(VolumesOnRealServices|StorageClient|BackupDrivers)$$|^TestRealOpenStack$$/^(attachments|cinder)$$' ./test/openstack/scenario ./test/contract

test-on-amphorae: ## test-amphora, test-services, test-ingress on one cloud
	$(TESTBED) -with ovn,octavia,barbican,amphora run hack/parts 'test-amphora | test-services' test-ingress

test-on-ml2: ## test-neutron on a cloud without OVN
	$(TESTBED) run hack/parts test-neutron

##@ Labs to work in (root)

openstack-up: ## Start a real OpenStack on this machine (OPENSTACK_FLAGS=-h)
	$(TESTBED) up

openstack-fetch: ## Only download and install its packages
	$(TESTBED) fetch

openstack-down: ## End that OpenStack and remove its state; the packages stay
	$(TESTBED) down

NODESCTL = $(GO) build -o $(BIN)/nodesctl ./test/internal/cmd/nodesctl && $(BIN)/nodesctl

nodes-up: ## Start three nodes on the simulator (NODES_FLAGS=-volumes)
	$(NODESCTL) up $(NODES_FLAGS)

nodes-build: ## Only build their kubelet, CSI sidecars and flannel (once)
	$(NODESCTL) build

nodes-down: ## End the nodes and remove their state
	$(NODESCTL) down

##@ Measurements

bench: ## The benchmarks of the packages
	go test -run '^$$' -bench . -benchmem ./pkg/... ./cli/... ./internal/... ./sandbox/...

bench-scale: kubernetes ## 500 Services on 50 nodes (15 minutes)
	go run ./test/bench/scale $(BENCH_FLAGS)

bench-dataplane: ## Pod routes against flannel's tunnel (root; 10 minutes)
	$(GO) build -o $(BIN)/bench-dataplane ./test/bench/dataplane && $(BIN)/bench-dataplane $(BENCH_FLAGS)

bench-volumes: kubernetes ## The CSI driver alone and with its sidecars (12 minutes)
	go run ./test/bench/volumes $(BENCH_FLAGS)
