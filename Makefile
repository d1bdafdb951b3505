# Targets:
#
#   make            build the programs into build/
#   make demo       run a director and three real servers on a real IPVS kernel, in a lab
#   make test       run all but the long tests: unit tests, fuzz seeds, tests on the real kernel, labs
#   make lint       run gofmt, vet, staticcheck, golangci-lint on new code, and govulncheck if its database can be reached
#   make install    install programs, units and example configurations below $(DESTDIR)$(PREFIX); make uninstall removes them
#   make packages   build deb and rpm for this host's architecture in build/packages (ARCHS="amd64 arm64" for both)
#   make image      build the container image as an OCI archive in build/image (ARCHS as for packages)
#   make chart      build the Helm chart for that image in build/chart
#   make drover-kubernetes  build the controller for Kubernetes, which is a module of its own, into build/
#   make generate   update generated files
#
#   make faults     measure the effect of each fault of a director or real server in 20 rounds, compared with keepalived
#   make bench      compare table changes with ipvsadm; measure the cost of health checks and clusters of 10, 100 and 1,000 agents; compare
#                   the distributor with haproxy and nginx (only that: make bench-distributor)
#   make bench-kubernetes  compare 500 Services on 100 nodes with 50 on 10; needs root and micromamba
#   make bench-files  check that importers and parsers need at most 15 times the time and memory for a tenfold input
#   make bench-watching  measure what watching the handshakes of clients adds to each packet; needs root
#
#   make soak       run all long tests, that is, the following targets
#   make soak-fuzz  run each fuzz target for FUZZTIME
#   make soak-race         the race detector on the tests that `make test` runs without it to save time
#   make soak-election     model checks of the election, and stalled voters
#   make soak-cluster      simulations of clusters, and floods of packets
#   make soak-faults       random faults of real clusters with open connections: SEEDS seeds in each of MODES
#   make soak-verdict      the verdict against what clients get, and an hour of ordinary changes
#   make soak-upgrade      a rolling upgrade from commit FORMER with open connections
#   make soak-kernel       comparisons with ipvsadm, killed directors, and the kernel tests on this host's release
#   make soak-distributor  many connections, slow clients, random traffic, DNS challenges
#   make soak-import       compare imported configurations with nginx and HAProxy
#   make soak-kubernetes   directors in front of a real API server and kube-proxies, from conda-forge; needs root and micromamba
#   make soak-chart        the Helm chart on one, two and three real kubelets; needs the same
#   make soak-labs         the alerts, the recipes of the manual, and all labs on this host's release
#   make soak-scenarios    the long labs, with real applications and routers
#   make soak-firewalls    the labs behind the rules of ufw and firewalld, and next to other BPF programs
#   make soak-old-kernel   the kernel tests and the main labs on Linux 5.10, from Debian 11
#   make soak-repeat       every lab ten times
#   make page-test  test the web pages in Chromium, and the metrics in Prometheus
#   make app-test   test Ghost, JupyterLab and Gitea behind the distributor in Chromium; installs them from conda-forge and npm into build/applications
#   make packages-test  install, upgrade and remove the packages on fresh systems
#   make image-test     run each daemon from the image with runc
#   make ansible-test   install a cluster with examples/ansible, and deploy to it under traffic
#   make vuln       run govulncheck
#
# If Debian packages are missing, the targets install them as root or with sudo, or list them. The kernel for labs needs no root: its
# package is unpacked into build/.

GO     ?= go
ifneq ($(filter-out uninstall clean,$(or $(MAKECMDGOALS),all)),)
override GO := $(shell packaging/go.sh '$(GO)')
ifeq ($(GO),)
$(error Drover cannot be built without Go)
endif
ifneq ($(filter /%,$(GO)),)
export PATH := $(patsubst %/,%,$(dir $(GO))):$(PATH)
endif
endif
PREFIX ?= /usr/local
BUILD  := $(abspath build)

# Excludes build/, into which some targets unpack the Go files of other projects.
SOURCES := $(addprefix ./,$(filter-out build/,$(wildcard *.go */)))

VERSION := $(shell packaging/version.sh)
LDFLAGS := -s -w -X github.com/drover-lb/drover/internal/version.Version=$(VERSION)

# Excludes the man page generator of urfave/cli, which takes 5 % of the time that drover needs to start.
TAGS    := urfave_cli_no_docs

# The version already identifies the commit. Go's own stamping fails in a repository that belongs to another user.
FLAGS := -buildvcs=false -tags $(TAGS) -ldflags '$(LDFLAGS)'

GOLANGCI := GO='$(GO)' $(CURDIR)/packaging/golangci.sh $(BUILD)/tools
NFPM := $(GO) run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

# With these tags, vet and staticcheck cover all files, except for other architectures and the race detector.
ALL_TAGS := kernel,lab,soak,bench

# Directory for the kernel of labs.
export DROVER_UML := $(BUILD)/uml

# Programs, tests and checks use the same settings, so that each package is compiled only once. The race detector needs others. Debug
# information would take 15 % of the compiler's time, and the linker discards it.
export CGO_ENABLED := 0
export GOFLAGS     := -trimpath -gcflags=all=-dwarf=false

# Installing packages must not ask questions.
export DEBIAN_FRONTEND := noninteractive

LAB       := $(BUILD)/drover lab
IN_KERNEL := -exec '$(LAB) exec --memory 1536 --'
KERNEL    := -tags kernel $(IN_KERNEL)
# Packages with tests for the real kernel, which have the build tag "kernel".
KERNEL_PKGS = $(shell grep -rl --include=*_test.go '^//go:build kernel' $(SOURCES) | xargs -r -n1 dirname | sort -u)
# The tests in files with this tag. The other tests of these packages need no kernel, and run in `make unit`.
KERNEL_TESTS = $(shell grep -rl --include=*_test.go '^//go:build kernel' $(SOURCES) | xargs -r sed -n 's/^func \(\(Test\|Example\)[A-Za-z0-9_]*\).*/\1/p' | sort -u | paste -sd'|')

.PHONY: all build drover-kubernetes demo test unit unit-tools kernel-test lab-test bench bench-distributor bench-files bench-watching bench-kubernetes chart faults soak page-test app-test lint vuln generate install uninstall packages packages-test image image-test ansible-test man kernel newest clean

all: build

build:
	$(GO) build $(FLAGS) -o $(BUILD)/ ./cmd/...

KUBE_FLAGS := -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION)'

drover-kubernetes:
	$(GO) build -C kubernetes $(KUBE_FLAGS) -o $(BUILD)/ ./cmd/...

# $(call need,COMMAND=PACKAGE...) installs the Debian packages of missing commands. A file can take the place of a command.
define need
	@missing=; for p in $(1); do \
	  PATH="$$PATH:/usr/sbin:/sbin" command -v "$${p%%=*}" >/dev/null || [ -f "/$${p%%=*}" ] || missing="$$missing $${p##*=}"; done; \
	if [ -z "$$missing" ]; then exit 0; \
	elif [ "$$(id -u)" = 0 ]; then apt-get -qq update && apt-get -qq -y install --no-install-recommends $$missing >/dev/null; \
	elif sudo -n true 2>/dev/null; then sudo apt-get -qq update && sudo apt-get -qq -y install --no-install-recommends $$missing >/dev/null; \
	else echo "missing, and there is neither root nor sudo to install it: apt-get install$$missing" >&2; exit 1; fi
endef

kernel: build
	@$(LAB) kernel --dir $(DROVER_UML)

# The kernel of Debian unstable, if it can be downloaded. It runs the processes of a lab three times faster, so the lab distorts measurements
# less, and future directors will have a similar kernel. `make soak` also runs the kernel tests and the examples on the kernel of this host's release.
NEWEST := $(BUILD)/uml-sid

FAST = $(shell [ -x $(NEWEST)/usr/bin/linux.uml ] && echo $(NEWEST) || echo $(DROVER_UML))

# The most kernels that run at the same time. Older ones need three times the CPU time.
GUESTS = $(if $(filter $(DROVER_UML),$(FAST)),2,4)

newest: kernel
	@$(LAB) kernel --suite sid --dir $(NEWEST) && DROVER_UML=$(NEWEST) $(LAB) exec --memory 512 -- true || \
	  { rm -rf $(NEWEST); echo "using the kernel of this system's release instead" >&2; }

# Builds only what this lab needs: the other programs take a third of the time.
demo:
	$(GO) build $(FLAGS) -o $(BUILD)/ ./cmd/drover ./cmd/drover-lab ./cmd/drover-director ./cmd/drover-realserver
	@$(LAB) kernel --dir $(DROVER_UML)
	$(LAB) run --kernel uml --out $(BUILD)/lab examples/one-director
	@echo "The timeline as a picture: build/lab/one-director/timeline.svg"
	@echo "To watch a lab in your browser: build/drover lab run --page one-director"

NGINX_STREAM := usr/lib/nginx/modules/ngx_stream_module.so=libnginx-mod-stream

# make -n runs every line that names $(MAKE) itself, which would replace the log of a running test.
SUBMAKE = $(MAKE)

test:
	@$(GO) run ./internal/tools/testsummary build/logs/test.log $(SUBMAKE) --no-print-directory unit kernel-test lab-test

# These packages use a single goroutine, or compare the results of code that has its own tests, so the race detector has nothing to find.
PURE := internal/importer/comparison packaging internal/observe/clientwatch \
  bench/internal/growth cmd/internal/keyref cmd/internal/starter cluster/election conf \
  controller/adapt controller/spec controller/spec/edit distributor/route internal/layout \
  $(addprefix internal/importer/,haproxy keepalived nginx site)

# Tests that take ten seconds or more with the race detector. They and the tests of the CLI run without it, except in `make soak-race`.
HEAVY := Conformance SecretsOfDirector SecretsOfDistributor SpecificationTooLong AutomationManual UsersOfStandby ManyMembers Flood \
  MergeProperties JournalIsBounded VIPJoinsHeldGroup ScenariosOnFakeKernel PoolProperties ProbesAreNotPostponedForever \
  TwinsBehaveLikeOtherServices
# These two never run with the race detector.
HEAVY += RecoversFromFaults CostOfSharedProbes
HEAVY_PKGS = $(shell grep -rlE --include=*_test.go '^func Test$(call either,$(HEAVY))\>' $(SOURCES) | xargs -r -n1 dirname | sort -u)

# The simulations and property tests of these packages run again without the race detector, with many more steps.
SIMULATED := ./director ./cluster/replica ./controller/health ./controller/plan

# $(call either,WORD...) is a regular expression that matches any of the words.
either = ($(subst $() ,|,$(strip $(1))))

# More packages run in parallel than there are CPUs, because their tests often wait. `make lint` runs vet.
UNIT_TEST = $(GO) test -p 4 -vet=off
RACE_TEST = CGO_ENABLED=1 GORACE=atexit_sleep_ms=10 $(UNIT_TEST) -race -short

# Several tests build drover, and would compile the same packages at the same time if the programs were not built first.
unit-tools: build
	$(call need,gcc=gcc gcc=libc6-dev bash=bash zsh=zsh fish=fish nginx=nginx-light haproxy=haproxy apache2=apache2-bin curl=curl jq=jq ip=iproute2)
	$(call need,redis-server=redis-server openssl=openssl $(NGINX_STREAM))

# The slowest packages come first.
unit: unit-tools
	$(RACE_TEST) -skip '^Test$(call either,$(HEAVY))$$' ./distributor/proxy ./speaker/sessions ./realserver \
	  $$($(GO) list ./... | grep -v $(PURE:%=-e '/%$$') -e '/cmd/drover$$')
	$(UNIT_TEST) $(SIMULATED) ./cmd/drover $(addprefix ./,$(PURE))
	$(UNIT_TEST) -run '^Test$(call either,$(HEAVY))$$' $(filter-out $(SIMULATED),$(HEAVY_PKGS))
	$(GO) test -C kubernetes -vet=off ./internal/...

# Packages whose tests use iptables, which the kernel of Debian unstable does not support in labs.
FIREWALL_PKGS := ./controller/health/probe

# Long tests, which only `make soak` runs.
LONG_KERNEL_TESTS := KilledAtRandomMoments KernelOrder KernelMatchesIpvsadm KernelScriptsRunUnchanged

KERNEL_TEST = $(GO) test -count=1 -vet=off -timeout 12m -run '^($(KERNEL_TESTS))$$' -skip '^Test$(call either,$(LONG_KERNEL_TESTS))$$' $(KERNEL)

kernel-test: newest
	$(call need,ipvsadm=ipvsadm arping=iputils-arping ip=iproute2 keepalived=keepalived iptables-legacy=iptables)
	@DROVER_UML=$(FAST) $(KERNEL_TEST) -p $(GUESTS) $(filter-out $(FIREWALL_PKGS),$(KERNEL_PKGS))
	@$(KERNEL_TEST) $(FIREWALL_PKGS)

# The labs take a few minutes in total, but much longer on a slow machine, because they adapt their waiting times.
LAB_BOUND := 80m

LAB_TEST = DROVER_UML=$(FAST) DROVER_UML_FIREWALL=$(DROVER_UML) DROVER=$(BUILD)/drover $(GO) test -count=1 -timeout $(LAB_BOUND)

# Long labs, which only `make soak` runs.
LONG_LABS := adaptive-weights replace-every-host partitions rolling-restart tls-tickets path-changes direct-return safe-changes doctor \
  takeover-midway notifications directors-lost

lab-test: newest
	$(call need,ipvsadm=ipvsadm arping=iputils-arping ip=iproute2 keepalived=keepalived iptables-legacy=iptables nginx=nginx-light openssl=openssl bird=bird2 haproxy=haproxy)
	$(LAB_TEST) -parallel $(GUESTS) -tags lab -skip 'TestExamples/^$(call either,$(LONG_LABS))$$' ./examples

# Cluster sizes to measure, in agents.
AGENTS ?= 10 100 1000

bench: kernel bench-distributor bench-files
	$(call need,ipvsadm=ipvsadm keepalived=keepalived)
	$(GO) build -o $(BUILD)/bench ./bench
	$(BUILD)/bench --programs $(BUILD) --out $(BUILD)/bench.json
	DROVER_SCALE="$(AGENTS)" DROVER_SCALE_OUT=$(BUILD)/scale.json $(GO) test -tags bench -count=1 -run TestScale -timeout 30m ./cmd/drover-director
	$(MAKE) bench-watching
	$(MAKE) bench-kubernetes

KUBE := $(BUILD)/kubernetes/bin

KUBE_TEST = KUBE=$(KUBE) DROVER=$(BUILD)/drover DROVER_UML=$(FAST) $(GO) test -count=1

bench-kubernetes: kubernetes-tools
	DROVER_UML=$(FAST) $(GO) test -C kubernetes -count=1 -v -tags bench -timeout 30m ./internal/reconcile \
	  -exec '$(BUILD)/drover lab exec --memory 1536 --timeout 30m -- env DROVER_PROGRAMS=$(BUILD)'
	$(KUBE_TEST) -v -tags 'soak bench' -timeout 30m -run TestScale ./cmd/internal/kubetest

bench-watching: newest
	$(call need,ipvsadm=ipvsadm ip=iproute2)
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -tags 'kernel bench' $(IN_KERNEL) -run ForwardingCost ./internal/observe/handshake
	$(GO) test -count=1 -v -tags 'kernel bench' -run ForwardingCost ./internal/observe/handshake

bench-files:
	$(GO) test -count=1 -v -run TestGrowth ./bench/internal/growth -args -growth

bench-distributor: build
	$(call need,haproxy=haproxy nginx=nginx-light h2load=nghttp2-client)
	$(GO) build -o $(BUILD)/bench-distributor ./bench/distributor
	$(BUILD)/bench-distributor --programs $(BUILD) --out $(BUILD)/distributor.json

# Settings of `make faults`: the number of rounds, and the directories below examples/testdata with the labs to compare.
#   faults, server-faults  faults of directors, and of real servers
#   busy                   a busy machine, and stalls of the directors
#   routers                several active directors, with and without connection synchronisation
ROUNDS ?= 20
FAULTS ?= faults server-faults

faults: newest
	$(call need,ipvsadm=ipvsadm keepalived=keepalived ip=iproute2 bird=bird2)
	@if [ -d $(NEWEST) ]; then export DROVER_UML=$(NEWEST); fi; \
	failed=; for group in $(FAULTS); do \
	  $(LAB) faults --kernel uml --rounds $(ROUNDS) --out $(BUILD)/$$group examples/testdata/$$group/* || failed="$$failed $$group"; done; \
	if [ -n "$$failed" ]; then echo "not as expected:$$failed" >&2; exit 1; fi

SOAK := soak-race soak-election soak-cluster soak-faults soak-upgrade soak-kernel soak-distributor soak-import soak-kubernetes soak-chart soak-labs \
  soak-scenarios soak-verdict soak-direct-return soak-firewalls soak-old-kernel soak-repeat soak-fuzz

.PHONY: $(SOAK) soak-tools kubernetes-tools faulttest

soak: $(SOAK) page-test app-test packages-test image-test ansible-test

soak-tools: newest
	$(call need,ipvsadm=ipvsadm arping=iputils-arping ip=iproute2 keepalived=keepalived ldirectord=ldirectord iptables-legacy=iptables)
	$(call need,haproxy=haproxy nginx=nginx-light apache2=apache2-bin openssl=openssl curl=curl jq=jq bird=bird2 vtysh=frr)

# About 75 targets, each with a build of its own, must take less than an hour.
FUZZTIME ?= 30s

soak-fuzz:
	GO='$(GO)' packaging/fuzz.sh $(FUZZTIME)

soak-race: unit-tools
	$(RACE_TEST) -count=1 -timeout 30m ./cmd/drover $(HEAVY_PKGS)

soak-election:
	$(GO) test -count=1 ./cluster/election -args -sim.steps 10000000
	$(GO) test -count=1 -tags soak -run TestStalledProcesses -timeout 30m ./cluster/lease
	$(GO) test -count=1 -tags soak -run TestExplorerAtLength -timeout 60m ./cluster/election

soak-cluster: soak-tools
	DROVER_SOAK_PACKETS=1000000 $(GO) test -count=1 -run Flood -timeout 10m ./cluster
	$(GO) test -count=1 -run 'TestSimulation|TestRandomMovesSettle' -timeout 30m ./director -args -seeds 100
	$(GO) test -count=1 -run TestParallelDrains -timeout 10m ./cmd/drover-director/internal/apiserver
	CGO_ENABLED=1 $(GO) test -count=1 -race -timeout 30m ./director -args -seeds 6

# Settings of `make soak-faults` and `make soak-upgrade`. The first seed is new in each run, and is printed.
SEED  := $(shell date +%s)
SEEDS ?= 20
MODES ?= lease priority
# The commit from which `make soak-upgrade` upgrades.
FORMER ?= b983e2e0

FAULT_SEEDS = DROVER_UML=$(FAST) cmd/internal/faulttest/seeds.sh $(BUILD) '$(MODES)' $(SEED)

faulttest: newest
	$(GO) test -c -tags kernel -o $(BUILD)/faulttest ./cmd/internal/faulttest

soak-faults: faulttest
	$(FAULT_SEEDS) $(SEEDS) -rounds 4

IN_KERNEL_FOR_HOURS := -exec '$(LAB) exec --memory 1536 --timeout 3h --'

soak-verdict: soak-tools
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -timeout 3h -tags 'kernel soak' $(IN_KERNEL_FOR_HOURS) ./cmd/internal/verdicttest -args -programs $(BUILD)

soak-direct-return: soak-tools
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -timeout 1h -tags 'kernel soak' $(IN_KERNEL_FOR_HOURS) ./cmd/internal/directtest -args -programs $(BUILD)

soak-upgrade: faulttest
	rm -rf $(BUILD)/former && mkdir -p $(BUILD)/former/source
	$(GIT) archive $(FORMER) | tar -x -C $(BUILD)/former/source
	$(GO) build -C $(BUILD)/former/source -buildvcs=false -tags $(TAGS) -o $(BUILD)/former/ ./cmd/drover-director ./cmd/drover-realserver
	rm -rf $(BUILD)/former/source
	$(FAULT_SEEDS) 4 -rounds 0 -upgrade-from $(BUILD)/former

soak-kernel: soak-tools
	$(MAKE) kernel-test NEWEST=$(DROVER_UML) LONG_KERNEL_TESTS=
	DROVER_UML=$(FAST) $(GO) test -count=1 -run 'GeneratedLines|MatchesIpvsadm' -timeout 25m $(KERNEL) ./ipvs/ipvsadm/dropin -args -lines 5000 -all
	$(GO) test -count=1 -run KernelImport -timeout 25m $(KERNEL) ./cmd/drover -args -samples
	$(GO) test -count=1 -run 'KilledAtRandomMoments|BadFileAtStart|RestartWithRouters' -timeout 15m $(KERNEL) ./cmd/drover-director -args -kills 40 -one-in 1
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -run 'ActiveKilledDuringChanges|ColdStart|TruncatedState|FullDisk' -timeout 20m -tags 'kernel soak' $(IN_KERNEL) ./cmd/drover-director -args -active-kills 50

soak-distributor: soak-tools
	CGO_ENABLED=1 $(GO) test -count=1 -race -timeout 30m ./distributor/proxy
	DROVER_UML=$(FAST) $(GO) test -count=1 -run MemoryCap -timeout 30m -tags 'kernel soak' -exec '$(LAB) exec --memory 3072 --timeout 30m --' ./cmd/drover-distributor
	$(GO) test -count=1 -run 'EveryByte|ServerNames|HTTPS' -timeout 90m ./distributor/proxy -args -connections 100000
	$(GO) test -count=1 -run SlowClients -timeout 30m ./distributor/proxy -args -connections 2500
	$(GO) test -count=1 -run TestTorture -timeout 60m ./distributor/proxy -args -torture-seeds 20 -torture-requests 5000
	$(GO) test -count=1 -run TestRandomReloads -timeout 30m ./cmd/drover-distributor -args -change-seeds 10 -change-steps 100
	$(call need,named=bind9)
	$(GO) test -count=1 ./distributor/acme

soak-import: soak-tools
	$(call need,$(NGINX_STREAM))
	$(GO) test -count=1 -timeout 60m ./internal/importer/comparison -args -configurations 1000
	$(MAKE) bench-files

$(KUBE)/helm:
	micromamba create -q -y -p $(BUILD)/kubernetes --override-channels -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 \
	  kubernetes-node=1.34.3 kubernetes-helm etcd

kubernetes-tools: newest drover-kubernetes $(KUBE)/helm
	$(call need,ip=iproute2 nft=nftables iptables=iptables socat=socat openssl=openssl unshare=util-linux sysctl=procps)

soak-kubernetes: kubernetes-tools
	$(KUBE_TEST) -v -tags soak -timeout 60m ./cmd/internal/kubetest
	$(KUBE_TEST) -tags soak -run TestRecipe ./cmd/internal/kubetest -args -proxy-mode iptables

soak-chart: kernel image $(KUBE)/helm
	$(call need,containerd=containerd crun=crun busybox=busybox-static usr/lib/cni/bridge=containernetworking-plugins ping=iputils-ping)
	$(call need,ip=iproute2 iptables=iptables socat=socat jq=jq curl=curl openssl=openssl python3=python3 unshare=util-linux sysctl=procps)
	for n in 1 2 3; do NODES=$$n IPV6=$$((n < 3)) B=$(BUILD) KUBE=$(KUBE) DROVER_UML=$(DROVER_UML) \
	  IMAGE=$(BUILD)/image/drover_$(VERSION)_$$($(GO) env GOHOSTARCH).oci.tar kubernetes/chart-test/run.sh || exit 1; done

soak-labs: soak-tools
	$(call need,prometheus=prometheus pgrep=procps)
	DROVER=$(BUILD)/drover $(GO) test -count=1 -timeout 30m -tags 'lab soak' -run TestAlerts ./examples
	$(MAKE) lab-test NEWEST=$(DROVER_UML) LONG_LABS=
	DROVER=$(BUILD)/drover $(GO) test -count=1 -timeout $(LAB_BOUND) -tags 'lab soak' -run 'TestReadmeLabs|TestRecipes$$' ./examples

soak-scenarios: soak-tools
	$(call need,vsftpd=vsftpd redis-server=redis-server mariadbd=mariadb-server pg_ctlcluster=postgresql slapd=slapd dovecot=dovecot-imapd)
	$(call need,python3=python3 strace=strace pgrep=procps)
	$(LAB_TEST) -v -parallel 2 -tags 'lab soak' -run 'TestScenarios|TestTakeover|TestMachineBecomesBusy' ./examples

soak-firewalls: soak-tools
	$(LAB_TEST) -v -parallel 2 -tags 'lab soak' -run 'TestExamplesBehindFirewalls|TestNextToOtherPrograms' ./examples

OLDEST    := $(BUILD)/uml-bullseye
MAIN_LABS := one-director two-directors dual-stack several-ports tunnels testdata/soak/capabilities

# One guest at a time: this kernel needs two to three times the CPU time of the newest.
soak-old-kernel: soak-tools
	$(LAB) kernel --suite bullseye --dir $(OLDEST)
	DROVER_UML=$(OLDEST) $(GO) test -count=1 -p 1 -timeout 60m -run '^($(KERNEL_TESTS))$$' $(KERNEL) $(KERNEL_PKGS)
	DROVER_UML=$(OLDEST) $(LAB) run --kernel uml $(addprefix examples/,$(MAIN_LABS))

soak-repeat: soak-tools
	for i in 1 2 3 4 5 6 7 8 9 10; do $(LAB_TEST) -parallel $(GUESTS) -tags lab ./examples || exit 1; done

# Tests the web pages of directors and distributors in Debian's Chromium, and metrics and alerts in its Prometheus.
page-test:
	$(call need,chromedriver=chromium-driver prometheus=prometheus)
	$(GO) test -count=1 -tags soak -run 'Browser|Operator|ManyServers' ./web
	$(GO) test -count=1 -tags soak -run StandaloneOperation ./cmd/drover-distributor
	$(GO) test -count=1 -tags soak -run Prom ./cmd/drover-director/internal/apiserver ./cmd/drover-distributor/internal/server ./cmd/internal/metricstest

app-test:
	$(call need,chromedriver=chromium-driver git=git)
	$(GO) test -count=1 -v -tags soak -run '^Test(Ghost|JupyterLab|Gitea)$$' -timeout 90m ./cmd/drover-distributor

# With the default, the linters spend much of their time collecting garbage.
lint: export GOGC := 400
lint: export GOMEMLIMIT := 2GiB
lint:
	@test -z "$$(gofmt -l $(SOURCES) | tee /dev/stderr)" || { echo "gofmt: the files above are not formatted" >&2; exit 1; }
	$(GO) run ./internal/tools/ifassign b983e2e0
	$(GO) vet -tags $(ALL_TAGS) ./...
	$(GO) tool staticcheck -tags $(ALL_TAGS) ./...
	$(GOLANGCI) run
	$(GO) vet -C packaging/image .
	$(GO) vet -C kubernetes ./...
	cd kubernetes && $(GOLANGCI) run
	$(MAKE) vuln

vuln:
	GO='$(GO)' packaging/vuln.sh $(BUILD)/tools
	GO='$(GO)' packaging/vuln.sh $(BUILD)/tools -C kubernetes

generate:
	$(GO) generate ./...
	$(GO) test ./cmd/drover-director/internal/apiserver ./cmd/drover-distributor/internal/server ./cmd/drover-realserver/internal/agent -run TestOpenAPI -update

# The man pages are generated by programs for the build host, also when cross-compiling. DROVER_UML keeps the paths of this host out of them.
man:
	GOOS= GOARCH= DROVER_UML='~/.cache/drover/uml' $(GO) run $(FLAGS) ./cmd/drover man $(BUILD)/man
	for d in drover-director drover-realserver drover-distributor drover-speaker; do \
	  GOOS= GOARCH= $(GO) run $(FLAGS) ./cmd/$$d --man > $(BUILD)/man/$$d.8 || exit 1; done
	GOARCH= GO='$(GO)' packaging/licenses.sh > $(BUILD)/man/THIRD-PARTY-LICENSES

install: build man
	packaging/stage.sh $(BUILD) $(BUILD)/man $(PREFIX) $(BUILD)/stage
	packaging/install.sh $(BUILD)/stage "$(DESTDIR)" $(PREFIX)

uninstall:
	packaging/uninstall.sh "$(DESTDIR)" $(PREFIX)

# Allows root to build in a clone that belongs to another user.
GIT := git -c safe.directory='$(CURDIR)'

# Architectures of the packages, such as "amd64 arm64". Default: the architecture of this host.
ARCHS ?= $(shell $(GO) env GOHOSTARCH)

# For reproducible packages, the version consists of the version in the changelog and the number of commits, and the date is that of the last commit.
packages: export PACKAGE  := $(shell sed -n 's/^## \([0-9][0-9.]*\).*/\1/p' CHANGELOG.md | head -n 1)
packages: export RELEASE  := $(shell $(GIT) rev-list --count HEAD 2>/dev/null || echo 1)
packages: export SOURCE_DATE_EPOCH := $(shell $(GIT) log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)
packages: export NFPM := $(NFPM)
packages: man
	rm -rf $(BUILD)/packages
	@set -e; for ARCH in $(ARCHS); do \
	  export ARCH; \
	  GOOS=linux GOARCH=$$ARCH $(GO) build $(FLAGS) -o $(BUILD)/packages/$$ARCH/ ./cmd/...; \
	  packaging/nfpm/package.sh $(BUILD)/packages/$$ARCH $(BUILD)/man $(BUILD)/packages; \
	  GOOS=linux GOARCH=$$ARCH $(GO) build -C kubernetes $(KUBE_FLAGS) -o $(BUILD)/packages/$$ARCH/kubernetes/ ./cmd/...; \
	  GO='$(GO)' kubernetes/packaging/package.sh $(BUILD)/packages/$$ARCH/kubernetes $(BUILD)/packages; \
	  rm -r $(BUILD)/packages/$$ARCH; \
	done

# Runs the quick start on three fresh Debian systems with systemd, upgrades them under traffic, and checks what a removal leaves behind.
# DEBIAN=trixie selects another release than the one of this host, and BEFORE=DIR the packages of an earlier version to upgrade from.
packages-test: newest
	$(call need,mmdebstrap=mmdebstrap rpm=rpm pgrep=procps nsenter=util-linux bird=bird2 openssl=openssl lintian=lintian rpmlint=rpmlint)
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -tags soak -timeout 60m -run 'Reproducible|Lint|Life|OlderGo' ./packaging

# An OCI archive with all daemons for each of ARCHS. Like the packages, it is reproducible.
image: export SOURCE_DATE_EPOCH := $(shell $(GIT) log -1 --format=%ct 2>/dev/null || stat -c %Y CHANGELOG.md)
image:
	rm -rf $(BUILD)/image
	@set -e; for ARCH in $(ARCHS); do \
	  dir=$(BUILD)/image/$$ARCH; \
	  GOOS=linux GOARCH=$$ARCH $(GO) build $(FLAGS) -o $$dir/ ./cmd/...; \
	  GOOS=linux GOARCH=$$ARCH $(GO) build -C kubernetes $(KUBE_FLAGS) -o $$dir/ ./cmd/...; \
	  GOARCH= GO='$(GO)' packaging/licenses.sh > $$dir/THIRD-PARTY-LICENSES; \
	  GOARCH= GO='$(GO)' packaging/licenses.sh kubernetes > $$dir/THIRD-PARTY-LICENSES.kubernetes; \
	  GOOS= GOARCH= $(GO) run -C packaging/image . -programs $$dir -arch $$ARCH -version $(VERSION) -epoch $$SOURCE_DATE_EPOCH \
	    -out $(BUILD)/image/drover_$(VERSION)_$$ARCH.oci.tar $(CURDIR)/LICENSE $$dir/THIRD-PARTY-LICENSES*; \
	  rm -r $$dir; \
	done

# The chart in the source tree also refers to the image that was built last.
image: kubernetes/chart/image.txt

.PHONY: kubernetes/chart/image.txt
kubernetes/chart/image.txt:
	echo 'localhost/drover:$(subst +,-,$(VERSION))' >$@

chart: kubernetes/chart/image.txt
	rm -rf $(BUILD)/chart && mkdir -p $(BUILD)/chart && cp -r kubernetes/chart $(BUILD)/chart/drover
	sed -i 's/^\(version\|appVersion\): .*/\1: $(VERSION)/' $(BUILD)/chart/drover/Chart.yaml
	cd $(BUILD)/chart && tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --exclude='.*ignore' -cf - drover | \
	  gzip -9n >drover-chart_$(VERSION).tgz && rm -r drover

# Runs every daemon from the image with runc, with the capabilities that docs/where-it-runs.md#containers lists.
image-test: newest
	$(call need,runc=runc umoci=umoci skopeo=skopeo jq=jq bird=bird2 curl=curl ip=iproute2)
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -tags soak -timeout 30m -run '^TestImage' ./packaging

# Installs a cluster with examples/ansible on three fresh Debian systems, and deploys to it under traffic.
ansible-test: newest
	$(call need,mmdebstrap=mmdebstrap ansible-playbook=ansible-core ssh=openssh-client pgrep=procps nsenter=util-linux curl=curl)
	DROVER_UML=$(FAST) $(GO) test -count=1 -v -tags soak -timeout 60m -run '^TestAnsible' ./packaging

clean:
	rm -rf $(BUILD)
