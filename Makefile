# The commands that people and CI run. `make help` lists them.

SHELL       := bash
.SHELLFLAGS := -e -u -o pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
.PHONY: help run build console engines kine package test integration race test-services test-example check lint lint-go lint-modules lint-python lint-console lint-cdk stack-clients e2e fuzz soak mutants bench generate fmt go-present

GO         ?= go
ARGS       ?=
OUT        ?=
# How long each fuzz target runs.
FUZZTIME   ?= 30s
# The same environment as the binary's build, so that its compiled packages are reused.
RELEASED   := CGO_ENABLED=0 $(GO)
# The lock simulation, without the race detector, which would make it ten times slower. It prints the seeds.
SIMULATE   := $(RELEASED) test -trimpath -count=1 -vet=off -timeout 2h -v -run 'TestSim$$' ./foundation/state/kvsync/kvsynctest
LOCKS      := $(GO) test -count=1 -timeout 3h -v ./tests/e2e/locks -args
# Three nodes; the timelines of leaders are written to .tools/artifacts.
QUORUM     := $(GO) test -count=1 -timeout 30m -v ./tests/e2e/kvquorum -artifacts -outputdir $(CURDIR)/.tools/artifacts
# The .tools directory holds what this Makefile builds or installs for itself; it is not committed.
STATICCHECK := .tools/staticcheck
GOTESTSUM   := .tools/gotestsum
STACK_PYTHON := domains/cloudformation/sam/translate.py examples/cdk/orders examples/sam/src providers/machine/image/guest/cfn_signal.py
PYTHON_LINT := $(CURDIR)/.tools/python-lint/bin
# $(call run-tests,NAME[,ENVIRONMENT]) is "go test" with a closing list of the tests that were skipped, and why.
# It leaves the events, with the time of each test, in .tools/NAME.json.
run-tests = CGO_ENABLED=0 $(2) $(GOTESTSUM) --format standard-quiet --jsonfile .tools/$(1).json -- -vet=off -timeout 25m
# Every package is in exactly one of UNIT, DRIVERS, ONE_NODE and SERVICES, or is named by a recipe.
DRIVER_PATTERN := /cloudformation/sam$$|/providers/(container|machine|netdriver)|/runtime/roles/(agent/tasks|agent/functions/network|vpcd)$$
UNIT      = $$($(GO) list ./... | grep -Ev '/tests/(e2e/|conformance$$)|$(DRIVER_PATTERN)')
DRIVERS   = $$($(GO) list ./... | grep -E '$(DRIVER_PATTERN)')
ONE_NODE  = ./tests/conformance ./tests/e2e/onenode
SERVICES  = $$($(GO) list ./tests/e2e/... | grep -Ev '/e2e/(onenode|kvquorum|eks|faults|locks|notes|terraform)$$')
# archtest parses and searches the whole tree, which the race detector only slows down.
UNIT_RACE = $$(echo $(UNIT) | tr ' ' '\n' | grep -Ev '/archtest|/bench/')
# The part of UNIT_RACE that CI has time for: the packages that start goroutines, except those with long model tests.
SLOW_RACE := /(runtime/(daemon|operator)|domains/(ecs|eks|rds|iam|admission/quota)|kvsynctest)$$
CONCURRENT = $$($(GO) list -f '{{.ImportPath}}{{range .GoFiles}} {{$$.Dir}}/{{.}}{{end}}' $(UNIT_RACE) | \
	while read -r package files; do \
		if grep -qE '^\s*go |\.Go\(' $$files /dev/null; then echo $$package; fi; \
	done | grep -Ev '$(SLOW_RACE)')
# The tests of "make e2e" that are behind build tags.
LONG_TAGS := ovn,vm,debian,seaweedfs,packages,hosts
TAGGED    := ./tests/e2e/install ./tests/e2e/images ./tests/e2e/objects ./tests/e2e/machines ./tests/e2e/instances ./tests/e2e/guestapi \
	./providers/netdriver ./providers/machine/qemu ./runtime/objects
# Lets all checkouts and the binary share the build cache.
export GOFLAGS := $(filter-out -trimpath,$(GOFLAGS)) -trimpath -gcflags=all=-dwarf=false
# By default a program with the race detector sleeps a second as it ends, and the tests run hundreds of commands.
export GORACE ?= atexit_sleep_ms=0
# Compilers and linters spend less time collecting garbage. Not for tests, which bound the product's memory.
build lint-go lint-modules: export GOGC ?= 300
export PATH := $(CURDIR)/.tools/aws/bin:$(CURDIR)/.tools/node/node_modules/node-bin/bin:$(PATH):/usr/sbin:/sbin

help: ## List these commands
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-10s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

run: build ## Build and start a one-node cloud (ARGS="--config my.toml" are passed on)
	@# Only Kubernetes clusters need it, so the start does not wait, and its output stays off the terminal.
	@(nice $(MAKE) -s --no-print-directory kine >bin/spinifex-kine.log 2>&1 &)
	@exec bin/spinifex up $(ARGS)

build: go-present ## Build bin/spinifex, one static binary
	@mkdir -p bin
	@# Debug tables would be a third of the file. Stack traces and profiles still show functions and lines.
	$(RELEASED) build -trimpath -ldflags='-s -w' -o bin/spinifex ./cmd/spinifex

package: build ## Build a Debian package, an rpm, a tarball and a container image into dist/
	@rm -f dist/spinifex_*
	@GO=$(GO) scripts/package bin/spinifex dist

console: console/node_modules ## Format, check and build the web console into console/dist, which is committed
	cd console && npm run format && npm run check && npm run build

engines: go-present ## Install llama.cpp and the model converter in bin/
	GO=$(GO) scripts/engine-install bin

kine: go-present ## Build bin/spinifex-kine, the store of Kubernetes control planes
	$(RELEASED) -C tools/spinifex-kine build -ldflags='-s -w' -o $(CURDIR)/bin/spinifex-kine .

test: go-present $(GOTESTSUM) ## Run lint and the unit, conformance, one-node and failover tests (needs no root)
	@scripts/apt-install test
	@scripts/boto3-python >/dev/null
	@$(MAKE) --no-print-directory -j2 lint-go lint-console
	CONFORMANCE_REPORT=$(CURDIR)/.tools/conformance $(call run-tests,unit) $(ONE_NODE) $(UNIT)
	@# Alone: its NATS servers elect within two seconds, for which a busy machine is too slow.
	$(call run-tests,quorum) -run EachElection ./tests/e2e/kvquorum
	@cat .tools/conformance/*.txt

integration: go-present $(GOTESTSUM) ## Test real data planes and the console, and run the race detector (as root)
	@[ "$$(id -u)" = 0 ] || { echo "make integration needs root: it runs containers and loop devices" >&2; exit 1; }
	@scripts/apt-install integration
	@# Now, so that no download counts against a test's time limit.
	@scripts/tool-install rclone terraform aws2 oci-conformance session-manager-plugin helm kubernetes-1.34 spinifex-kine
	@scripts/tool-install terraform-provider-aws notes-libraries
	@scripts/host-root node-trixie .tools/host-node-trixie
	@scripts/boto3-python >/dev/null
	@$(MAKE) --no-print-directory lint-modules lint-python lint-cdk
	$(RELEASED) vet -tags fault,testfast ./foundation/... ./cmd/...
	$(RELEASED) vet -tags $(LONG_TAGS) $(TAGGED)
	@$(MAKE) --no-print-directory -j2 --output-sync test-services test-example
	@# Alone: the machines of a Kubernetes cluster take the processors from whatever runs beside them.
	$(call run-tests,eks) ./tests/e2e/eks
	@# Alone: while its Ceph pool pauses, sync(2) waits in every other test.
	$(call run-tests,faults) ./tests/e2e/faults
	@# Alone: its leases live for seconds, and guests that boot beside it stall the disk for as long.
	$(call run-tests,locks) ./tests/e2e/locks
	$(call run-tests,elections) -run 'OneLeader(Dies|Stays)' ./tests/e2e/kvquorum
	$(SIMULATE) -sim.schedules=20000
	$(call run-tests,race,CGO_ENABLED=1) -race ./tests/e2e/onenode $(DRIVERS) $(CONCURRENT)

race: go-present $(GOTESTSUM) ## Run the race detector on all unit, conformance and one-node tests (as root)
	@scripts/apt-install integration
	$(call run-tests,race,CGO_ENABLED=1) -race $(ONE_NODE) $(DRIVERS) $(UNIT_RACE)

test-services:
	$(call run-tests,services) $(SERVICES)

# They run beside the others, because Terraform spends most of its time waiting between polls.
test-example:
	$(call run-tests,example) -p 1 ./tests/e2e/notes ./tests/e2e/terraform

check: go-present ## Format, vet, staticcheck, repository rules, unit tests (under 3 minutes when warm)
	@scripts/apt-install check
	@$(MAKE) --no-print-directory lint
	$(RELEASED) test -vet=off -timeout 3m $$(echo $(UNIT) | tr ' ' '\n' | grep -Ev '/tests/|/bench/')

lint: lint-go lint-modules ## Format check, go vet, staticcheck

lint-go: go-present $(STATICCHECK)
	@unformatted=$$(find . -name '*.go' -not -path './.tools/*' -not -path '*/node_modules/*' -print0 | xargs -0 gofmt -l); \
	if [ -n "$$unformatted" ]; then echo "not formatted, run make fmt:"; echo "$$unformatted"; exit 1; fi
	$(RELEASED) vet ./...
	@# The one finding that is dropped: AWS has ended the support of the SDK that the tests use as a client.
	@findings=$$(CGO_ENABLED=0 $(STATICCHECK) ./... | grep -v 'aws-sdk-go is deprecated' || true); \
	if [ -n "$$findings" ]; then echo "staticcheck:"; echo "$$findings"; exit 1; fi

# The other modules of the repository, and the programs that their go.mod names as tools. "make test" leaves them to
# "make integration", because their dependencies take minutes to compile.
lint-modules: go-present
	@for module in $$(find . -mindepth 2 -name go.mod -not -path './.tools/*' -not -path '*/node_modules/*' -printf '%h\n'); do \
		echo "$(GO) -C $$module vet"; \
		$(RELEASED) -C $$module vet ./... tool || { echo "$$module: after a change of dependencies: $(GO) -C $$module mod tidy"; exit 1; }; \
	done

lint-python: ## ruff and mypy for the example application and the Ceph client, and ruff for the scripts of tests
	@scripts/tool-install python-lint
	cd examples/notes && $(PYTHON_LINT)/ruff check --no-cache . && $(PYTHON_LINT)/ruff format --no-cache --check .
	cd examples/notes && $(PYTHON_LINT)/mypy --cache-dir $(CURDIR)/.tools/mypy .
	$(PYTHON_LINT)/mypy --cache-dir $(CURDIR)/.tools/mypy --strict --ignore-missing-imports domains/ceph/client.py $(STACK_PYTHON)
	$(PYTHON_LINT)/ruff check --no-cache --config examples/notes/pyproject.toml $(STACK_PYTHON)
	$(PYTHON_LINT)/ruff format --no-cache --config examples/notes/pyproject.toml --check $(STACK_PYTHON)
	$(PYTHON_LINT)/ruff check --no-cache --config examples/notes/pyproject.toml --target-version py310 tests/e2e/guestapi/testdata \
		domains/ceph/client.py tests/e2e/ceph/testdata \
		$(addprefix tests/conformance/testdata/releases/,clients.py functions.py messaging.py monitoring.py reads.py services.py stacks.py)

lint-console: console/node_modules console/lint/node_modules ## The console's type check, unit tests and ESLint
	cd console && npm run --silent check
	console/lint/node_modules/.bin/eslint -c console/lint/eslint.config.js console tests/e2e/console tests/e2e/guestapi/testdata

lint-cdk: examples/cdk/node_modules console/lint/node_modules ## The type check and ESLint for the CDK examples
	cd examples/cdk && npm run --silent build
	console/lint/node_modules/.bin/eslint -c console/lint/eslint.config.js examples/cdk/src

# The CDK with the compiled examples, and the SAM CLI. tests/e2e/stacks/clients asks for them.
stack-clients: examples/cdk/node_modules
	@scripts/python-install sam
	@scripts/tool-install notes-libraries
	cd examples/cdk && npm run --silent build

e2e: go-present ## Run the long forms of the end-to-end tests (hours, as root)
	@scripts/apt-install integration
	@scripts/tool-install aws2 session-manager-plugin
	@$(MAKE) --no-print-directory race
	$(GO) test -count=1 -timeout 9m $$($(GO) list ./tests/... | grep -v -e /e2e/locks -e /e2e/kvquorum)
	@mkdir -p .tools/artifacts
	$(GO) test -count=1 -timeout 45m ./tests/e2e/console -artifacts -outputdir $(CURDIR)/.tools/artifacts -args -full
	$(GO) test -count=1 -timeout 30m ./tests/e2e/upgrade -args -full
	$(GO) test -count=1 -timeout 90m ./tests/e2e/markers -args -full
	$(QUORUM) -args -full
	$(QUORUM) -args -full -slow
	$(QUORUM) -args -full -external
	$(LOCKS) -kills=20 -holders=24 -handovers=500 -chaos=2m
	$(GO) test -count=1 -timeout 9m -p 1 ./tests/e2e/logs ./tests/e2e/ecr ./tests/e2e/secrets -args -full
	$(GO) test -count=1 -timeout 9m -run Killed ./tests/e2e/network -args -full
	$(GO) test -count=1 -timeout 9m -run ThreeHosts ./tests/e2e/network -args -outage=5m
	$(GO) test -count=1 -timeout 9m ./tests/e2e/route53 -args -full
	$(GO) test -count=1 -timeout 40m -parallel 4 -run Stacks ./tests/e2e/twonode -args -full
	$(GO) test -count=1 -timeout 15m ./tests/e2e/scheduler -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/alarms -args -full
	$(GO) test -count=1 -timeout 9m ./tests/e2e/eventbridge -args -full
	$(GO) test -count=1 -timeout 9m ./tests/e2e/sns -args -full
	$(GO) test -count=1 -timeout 40m -p 1 ./tests/e2e/lambda/... ./tests/e2e/apigateway -args -full
	$(GO) test -count=1 -timeout 60m -p 1 ./tests/e2e/stacks/... -args -full
	$(GO) test -count=1 -timeout 15m -p 1 ./tests/e2e/keys ./tests/e2e/certificates -args -full
	$(GO) test -count=1 -timeout 45m ./tests/e2e/ceph -args -full
	$(GO) test -count=1 -timeout 9m ./tests/e2e/instances -args -apart
	$(GO) test -count=1 -timeout 9m ./tests/e2e/instances -run TestStorage -args -storage-nodes 3
	$(GO) test -count=1 -timeout 20m ./tests/e2e/instances -run 'ReplicatedVolumes|HostShutdown' -args -full
	$(GO) test -count=1 -timeout 9m -run InstanceStateMachine ./domains/ec2/instance -args -rapid.checks=500
	@scripts/tool-install weed
	$(GO) test -count=1 -timeout 20m -p 1 -tags seaweedfs -run 'SeaweedFS|NodeLost' ./runtime/objects ./tests/e2e/objects
	$(GO) test -count=1 -timeout 9m -run GatewayEndpoint ./tests/e2e/objects -args -flows
	$(GO) test -count=1 -timeout 20m ./tests/e2e/machines -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/ecs -args -full
	$(GO) test -count=1 -timeout 9m ./tests/e2e/ecsservices -args -full
	$(GO) test -count=1 -timeout 15m ./tests/e2e/scaling -args -full
	$(GO) test -count=1 -timeout 30m ./tests/e2e/autoscaling -args -full
	$(GO) test -count=1 -run Waiters ./domains/ecs -args -seeds 25
	test -e .tools/debian.tar.zst || $(GO) run ./internal/debianimage .tools/debian.tar.zst
	$(GO) test -count=1 -timeout 20m -tags debian -p 1 -run Debian ./tests/e2e/instances ./tests/e2e/guestapi -args -debian $(CURDIR)/.tools/debian.tar.zst
	$(GO) test -count=1 -timeout 60m ./tests/e2e/terraform -args -full -debian $(CURDIR)/.tools/debian.tar.zst
	$(GO) test -count=1 -timeout 60m ./tests/e2e/notes -args -full -debian $(CURDIR)/.tools/debian.tar.zst
	$(GO) test -count=1 -timeout 60m -v ./tests/e2e/faults -args -full
	$(GO) test -count=1 -timeout 25m ./tests/e2e/health -args -full
	$(GO) test -count=1 -timeout 15m ./tests/e2e/restore -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/s3 -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/cloudwatch -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/sqs -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/sqs/faults -args -full
	$(GO) test -count=1 -timeout 40m ./tests/e2e/eks -args -full
	$(GO) test -count=1 -run LargeAnnotations ./domains/eks/worker/netpolicy -args -full
	$(GO) test -count=1 -timeout 25m ./tests/e2e/rds -args -full
	@scripts/tool-install kubernetes-1.33 kubernetes-1.34
	rm -rf .tools/prepare
	SPINIFEX_MACHINES_PROGRAMS_DIR=$(CURDIR)/.tools/programs $(GO) run ./cmd/spinifex images prepare --data-dir $(CURDIR)/.tools/prepare --to .tools/images.tar.zst
	$(GO) test -count=1 -timeout 20m -run RealImages ./tests/e2e/rds -args -images $(CURDIR)/.tools/prepare
	rm -rf .tools/prepare
	PREPARED_IMAGES=$(CURDIR)/.tools/images.tar.zst $(GO) test -count=1 -timeout 40m -p 1 -tags debian ./tests/e2e/images ./tests/e2e/elbv2 ./tests/e2e/eks
	$(GO) test -count=1 -timeout 9m ./domains/rds -args -rapid.seed=0 -rapid.checks=500
	@scripts/apt-install packages
	$(GO) test -count=1 -timeout 45m -tags packages ./tests/e2e/install
	$(GO) test -count=1 -timeout 30m ./tests/e2e/ochre -args -full
	$(GO) test -count=1 -timeout 20m ./tests/e2e/elbv2 -args -full
	@scripts/apt-install ovn
	$(GO) test -count=1 -timeout 9m -tags ovn ./providers/netdriver
	@scripts/apt-install vm
	@$(MAKE) --no-print-directory package
	$(RELEASED) test -count=1 -timeout 45m -v ./tests/e2e/tutorial -args -full
	$(RELEASED) test -count=1 -timeout 30m -v -tags hosts ./tests/e2e/install
	GOARCH=arm64 $(RELEASED) build -o /dev/null ./cmd/spinifex
	$(RELEASED) test -count=1 -timeout 40m -v ./tests/e2e/hostmatrix -args -full
	$(RELEASED) test -count=1 -timeout 90m -v -run StockHost ./tests/e2e/hostmatrix -args -deb $(CURDIR)/dist/spinifex_*.deb
	@scripts/guest-kernel .tools/kernel
	$(GO) test -count=1 -timeout 30m -tags vm ./providers/machine/qemu -args -kernel $(CURDIR)/.tools/kernel
	$(GO) test -count=1 -timeout 30m -tags vm -run Virtual ./tests/e2e/machines -args -kernel $(CURDIR)/.tools/kernel
	$(GO) test -count=1 -timeout 20m ./tests/e2e/selftest -args -full -kernel $(CURDIR)/.tools/kernel
	@scripts/debian-mirror .tools/mirror hello
	$(GO) test -count=1 -timeout 20m -tags debian -run FromApt ./tests/e2e/machines -args -mirror $(CURDIR)/.tools/mirror

fuzz: go-present ## Run each fuzz target for a while (FUZZTIME=30s each; about 3 minutes in all on two processors)
	scripts/fuzz $(GO) $(FUZZTIME)

soak: go-present ## Run the long lock tests (about two hours), and each fuzz target for 10 minutes
	@scripts/apt-install test
	@$(MAKE) --no-print-directory fuzz FUZZTIME=10m
	$(LOCKS) -kills=100 -holders=96 -handovers=5000 -chaos=1h
	$(SIMULATE) -sim.seed=1000001 -sim.schedules=1000000

mutants: go-present ## Inject each known bug into the lock library and check that a test catches it (about 6 minutes)
	$(GO) run ./foundation/state/kvsync/mutants

bench: go-present ## Measure locks against a raw CAS and etcd, DNS against nsd, the gateway, VPCs (OUT=bench/results regenerates the published figures)
	@scripts/apt-install integration
	@scripts/apt-install bench
	@# A separate module, so that the product does not depend on etcd.
	$(GO) run -C bench/etcd . -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) run ./bench/store -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) run ./bench/markers -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/dns -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 20m ./bench/sqs -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/sqs/backlog
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 60m ./bench/cloudwatch -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/gateway -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 30m ./bench/scale -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/writes -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 20m ./bench/cloudformation -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/elbv2 -args -out "$(if $(OUT),$(abspath $(OUT)))"
	@scripts/tool-install weed versitygw
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/s3 -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/ochre -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/rds -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/eks -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench Stages -benchmem ./ingress/aws
	$(GO) test -run '^$$' -bench . -benchtime 1x ./bench/network -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(RELEASED) test -trimpath -run '^$$' -bench . -benchtime 1x ./bench/machines -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(RELEASED) test -trimpath -run '^$$' -bench . -benchtime 1x -timeout 30m ./bench/ecs -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(RELEASED) test -trimpath -run '^$$' -bench . -benchtime 1x -timeout 30m ./bench/lambda -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(RELEASED) test -trimpath -run '^$$' -bench . -benchtime 1x ./bench/volumes -args -out "$(if $(OUT),$(abspath $(OUT)))"
	$(GO) test -run '^$$' -bench . -benchmem ./domains/network ./providers/netdriver/linux

generate: go-present ## Regenerate the generated code and docs
	$(GO) generate ./...

fmt: ## Format the code
	gofmt -w $$(find . -name '*.go' -not -path './.tools/*' -not -path '*/node_modules/*')

go-present:
	@scripts/require-go $(GO)

# Pinned in a module of its own, so that a linter's dependencies are not the product's.
$(STATICCHECK): tools/go.mod tools/go.sum
	@mkdir -p .tools
	$(RELEASED) -C tools build -o ../$(STATICCHECK) honnef.co/go/tools/cmd/staticcheck

$(GOTESTSUM): tools/go.mod tools/go.sum
	@mkdir -p .tools
	$(RELEASED) -C tools build -o ../$(GOTESTSUM) gotest.tools/gotestsum

%/node_modules: %/package-lock.json
	@scripts/require-node
	cd $* && npm ci --no-audit --no-fund --loglevel error
	@touch $@
