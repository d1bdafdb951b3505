# Measurements. The Makefile includes this file, and describes the targets.

.PHONY: bench bench-distributor bench-files bench-watching bench-kubernetes bench-connections bench-buckets bench-availability faults
.PHONY: bench-forwarding bench-idle qemu-tools

# Cluster sizes to measure, in agents.
AGENTS ?= 10 100 1000
# A directory with the programs of another version, which `make bench` and `make bench-availability` measure in the same run.
BASELINE ?=

bench: kernel bench-distributor bench-files
	$(call need,ipvsadm=ipvsadm keepalived=keepalived ip=iproute2 nft=nftables)
	$(GO) build -o $(BUILD)/bench ./lab/bench
	$(BUILD)/bench --programs $(BUILD) --baseline '$(BASELINE)' --out $(BUILD)/bench.json
	DROVER_SCALE="$(AGENTS)" DROVER_SCALE_OUT=$(BUILD)/scale.json $(call tests,bench-agents) -count=1 -tags bench -timeout 30m
	$(MAKE) bench-forwarding
	$(MAKE) bench-idle
	$(MAKE) bench-watching
	$(MAKE) bench-buckets
	$(MAKE) bench-connections
	$(MAKE) bench-connections SYSTEMS=no-agents SIZES=1000000 EVENTS=ban,lookup
	$(MAKE) bench-kubernetes

bench-kubernetes: kubernetes-tools
	DROVER_UML=$(FAST) $(call tests,module bench) -count=1 -v -tags bench -timeout 30m \
	  -exec '$(BUILD)/drover lab exec --memory 1536 --timeout 30m -- env DROVER_PROGRAMS=$(BUILD)'
	$(WITH_KUBE) $(call tests,$@) -count=1 -v -tags soak,bench -timeout 30m

qemu-tools:
	$(call need,qemu-system-x86_64=qemu-system-x86 mmdebstrap=mmdebstrap depmod=kmod cpio=cpio unxz=xz-utils ip=iproute2)

bench-idle: build qemu-tools
	$(GO) build -o $(BUILD)/bench-idle ./lab/bench/idle
	lab/bench/idle/run.sh $(BUILD) $(BUILD)/idle

bench-forwarding: newest qemu-tools
	$(GO) build -o $(BUILD)/bench-forwarding ./lab/bench/forwarding
	lab/bench/forwarding/run.sh $(BUILD) $(BUILD)/forwarding
	DROVER_UML=$(FAST) $(call tests,$@-listing) -count=1 -v -tags kernel,bench $(IN_KERNEL)
	$(call tests,$@) -count=1 -v -timeout 1h -tags kernel,bench

bench-watching: newest
	$(call need,ipvsadm=ipvsadm ip=iproute2)
	DROVER_UML=$(FAST) $(call tests,$@) -count=1 -v -tags kernel,bench $(IN_KERNEL)
	$(call tests,$@) -count=1 -v -timeout 1h -tags kernel,bench

# Settings of `make bench-connections`; lab/faulttest/bench.sh explains its table. FAST=DIR selects another kernel, such as build/uml.
SYSTEMS ?= agents no-agents keepalived
SIZES ?= 10000 100000 1000000
# For Drover, lookup also times `explain --client` and `top --clients` beside ipvsadm, and ban times bans.
EVENTS ?= drain,power,reboot
LEASE ?= default
# Further flags of the test, such as -aftermath 30s.
ARGS ?=

bench-connections: newest
	$(call need,keepalived=keepalived ipvsadm=ipvsadm)
	DROVER_UML=$(FAST) $(call tests,$@) -count=1 -v -tags kernel,bench -timeout 0 \
	  -exec '$(CURDIR)/lab/faulttest/bench.sh $(BUILD) "$(SYSTEMS)" "$(SIZES)"' -events $(EVENTS) -lease $(LEASE) $(ARGS)

# ROWS selects events by a regular expression for NAME@SITE, and SEED repeats a run. ARGS='-rounds 1 -pairs 5' shortens it, and
# ARGS='-length 20s' shows which outages last until the repair.
bench-availability: event-tools
	$(call need,keepalived=keepalived)
	BASELINE=$(abspath $(BASELINE)) DROVER_UML=$(FAST) $(call tests,$@) -count=1 -v -tags kernel,bench -timeout 0 \
	  -exec '$(CURDIR)/lab/faulttest/availability.sh $(BUILD)' -seed $(SEED) -rows '$(ROWS)' $(ARGS)

bench-buckets: newest
	$(call need,ipvsadm=ipvsadm)
	for run in 12:100000 16:1000000 18:1000000 20:1000000; do \
	  DROVER_UML=$(FAST) $(call tests,$@) -count=1 -v -tags kernel,bench \
	    -exec "$(LAB) exec --module 'ip_vs conn_tab_bits=$${run%:*}' --" -entries $${run#*:} || exit 1; done

bench-files:
	$(call tests,$@) -count=1 -v -timeout 1h

bench-distributor: build
	$(call need,haproxy=haproxy nginx=nginx-light h2load=nghttp2-client)
	$(GO) build -o $(BUILD)/bench-distributor ./lab/bench/distributor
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
