# The commands that people and CI run. `make help` lists them, and docs/testing.md describes the tests.

SHELL       := bash
.SHELLFLAGS := -e -u -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.PHONY: help run build package console engines kine check test integration e2e race lint stack-clients fuzz soak \
	release audit audit-console functions-image mutants bench generate fmt go-present

export GO ?= go
ARGS     ?=
OUT      ?=
FUZZTIME ?= 30s
VULNDB   ?= https://vuln.go.dev
# "make check" looks at the changes since this commit: by default the uncommitted ones, or else the last commit.
BASE     ?= $(if $(shell git status --porcelain),HEAD,HEAD~1)
RELEASED := CGO_ENABLED=0 $(GO)
# "go run" would not pass on the signal that stops Make.
TESTRUN  := $(RELEASED) build -o .tools/testrun ./internal/testrun && CGO_ENABLED=0 exec .tools/testrun
# With the same flags, all checkouts, the binary and the tests share the build cache.
export GOFLAGS := $(filter-out -trimpath -gcflags=all=-dwarf=false,$(GOFLAGS)) -trimpath -gcflags=all=-dwarf=false
# Where each processor has 3 GB, the compiler and the linker save a tenth of their time by not collecting garbage.
MEMORY_LIMIT := $(shell grep -shE '^[0-9]{1,15}$$' /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes)
MEMORY := $(or $(MEMORY_LIMIT),$(shell awk '/^MemTotal/ { print $$2 "000" }' /proc/meminfo),0)
ifeq ($(shell echo $$(($(MEMORY) / $$(nproc) > 3000000000))),1)
GOFLAGS += $(if $(findstring -toolexec,$(GOFLAGS)),,'-toolexec=env GOGC=off GOMEMLIMIT=2GiB')
endif
export TEST_REQUIRE_NEEDS := 1
export PATH := $(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/node_modules/node-bin/bin:$(PATH):/usr/sbin:/sbin

help: ## List these commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: build ## Build and start a one-node cloud (ARGS="--config my.toml" are passed on)
	@# Only Kubernetes clusters need it, so the start does not wait, and its output stays off the terminal.
	@(nice $(MAKE) -s --no-print-directory kine >bin/spinifex-kine.log 2>&1 &)
	@exec bin/spinifex up $(ARGS)

build: go-present ## Build bin/spinifex, one static binary
	@mkdir -p bin
	@# Debug tables would be a third of the file. Stack traces and profiles still show functions and lines.
	$(RELEASED) build -ldflags='-s -w' -o bin/spinifex ./cmd/spinifex

package: build ## Build a Debian package, an rpm, a tarball and a container image into dist/
	@rm -f dist/spinifex_*
	@scripts/package bin/spinifex dist

release: go-present ## Build reproducible packages of this commit for amd64 and arm64 into dist/release
	@scripts/with-pinned-go scripts/release

audit: go-present ## Check Go and the Go modules for known vulnerabilities (VULNDB=directory or URL)
	@scripts/with-pinned-go go run ./internal/vulnaudit "$(VULNDB)"

audit-console: ## Check the console's bundled npm packages against the registry's advisories
	@command -v npm >/dev/null || scripts/apt-install node
	cd console && npm audit --omit=dev --package-lock-only

functions-image: build ## Build the container image with Lambda runtimes, for spinifex dev, into dist/
	@scripts/functions-image bin/spinifex dist/spinifex-functions.image.tar $(RUNTIMES)

console: console/node_modules ## Format, check and build the web console into console/dist, which is committed
	cd console && npm run format && npm run check && npm run build

engines: go-present ## Install llama.cpp and the model converter in bin/
	scripts/engine-install bin

kine: go-present ## Build bin/spinifex-kine, the store of Kubernetes control planes
	$(RELEASED) -C tools/spinifex-kine build -ldflags='-s -w' -o $(CURDIR)/bin/spinifex-kine .

check: go-present .tools/staticcheck ## Lint and unit-test the changed packages and their importers
	@packages=$$($(TESTRUN) -changed $(BASE) -packages); [ -z "$$packages" ] || scripts/lint go $$packages
	@$(TESTRUN) -tier test -only '^unit:' -changed $(BASE) $(ARGS)

test: go-present ## Run the unit, conformance, one-node and failover tests (needs no root)
	@$(TESTRUN) -tier test -resume $(ARGS)
	@cat .tools/conformance/*.txt 2>/dev/null || true

integration: go-present ## Test real data planes, the console, hosts and an upgrade, and run the race detector (as root)
	@$(TESTRUN) -tier integration -jobs $$(($$(nproc) / 2 + 2)) $(ARGS)

e2e: go-present ## Run the long forms that have not passed with these sources (hours, as root; ARGS="-budget 60m")
	@$(TESTRUN) -tier e2e -resume $(ARGS)

race: go-present ## Run the race detector on all unit, driver, conformance and one-node tests (as root)
	@$(TESTRUN) -only ':race' $(ARGS)

lint: lint-go lint-tags lint-modules lint-python lint-console lint-cdk ## Run all linters and type checkers
lint-go: .tools/staticcheck
lint-console: console/node_modules console/lint/node_modules
lint-cdk: examples/cdk/node_modules console/lint/node_modules
lint-go lint-tags lint-modules lint-python lint-console lint-cdk: lint-%: go-present
	scripts/lint $*

# The CDK with the compiled examples, and the SAM CLI. tests/e2e/stacks/clients asks for them.
stack-clients: examples/cdk/node_modules tests/e2e/stacks/clients/testdata/osls/node_modules
	@scripts/python-install sam
	@scripts/python-install zappa
	@scripts/tool-install notes-libraries
	cd examples/cdk && npm run --silent build

fuzz: go-present ## Run each fuzz target for a while (FUZZTIME=30s each)
	scripts/fuzz $(GO) $(FUZZTIME)

soak: go-present ## Run the long lock tests (about two hours), and each fuzz target for 10 minutes
	@scripts/apt-install test
	scripts/fuzz $(GO) 10m
	$(RELEASED) test -count=1 -timeout 3h -v ./tests/e2e/locks -args -kills=100 -holders=96 -handovers=5000 -chaos=1h
	$(RELEASED) test -count=1 -timeout 2h -v -run 'TestSim$$' ./foundation/state/kvsync/kvsynctest \
		-sim.seed=1000001 -sim.schedules=1000000

mutants: go-present ## Inject each known bug into the lock library and check that a test catches it (about 6 minutes)
	$(GO) run ./foundation/state/kvsync/mutants

bench: go-present ## Measure the product beside its peers (ARGS="-compare dns"; OUT=bench/results publishes)
	@exec scripts/bench -out "$(OUT)" $(ARGS)

generate: go-present ## Regenerate the generated code and docs
	$(GO) generate ./...

fmt: ## Format the code
	gofmt -w $$(find . -name '*.go' -not -path './.tools/*' -not -path '*/node_modules/*')

go-present:
	@scripts/require-go $(GO)

# Pinned in a module of its own, so that a linter's dependencies are not the product's.
.tools/staticcheck: tools/go.mod tools/go.sum
	$(RELEASED) -C tools build -o ../$@ honnef.co/go/tools/cmd/staticcheck

%/node_modules: %/package-lock.json
	@command -v npm >/dev/null || scripts/apt-install node
	@scripts/require-node
	cd $* && npm ci --no-audit --no-fund --loglevel error
	@touch $@
