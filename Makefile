# Nothing needs to be installed but Go, curl (for the README's test) and, for
# `race`, a C compiler.
SHELL := bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help
SEEDS ?= 2000
FROM ?= 1
FOR ?= 20s
LEVEL ?= all
FUZZTIME ?= 30s
PACKAGES ?= ./...
IMAGE ?= dbdb
# OWN is "yes" while raft/rules.go has rules that a learner wrote, with make learn.
OWN = $(shell grep -q "$$(git hash-object raft/rules.go 2>/dev/null)" tests/mutants/mutant/shipped.go || echo yes)
PREFIX ?= /usr/local
BINARY ?= bin/dbdb
TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
# Without a tag, the time of the commit: later builds are newer for dpkg.
VERSION ?= $(patsubst v%,%,$(shell git describe --tags 2>/dev/null || git log -1 --date=format:%Y%m%d%H%M%S --format=0.%cd.%h))
# Where git refuses to read the repository, as when a container mounts it, Go would refuse to build.
STAMP = -buildvcs=$(if $(shell git log -1 --format=%h 2>/dev/null),auto,false)
MANUAL := LICENSE httpapi/README.md cmd/dbdb/README.md cmd/dbdb/docs/*.md cmd/dbdb/package/dbdb.* cmd/dbdb/package/kubernetes.yaml
NFPM := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2

.PHONY: build test quick race sim partition explore mutants mutant learn playground site bench fuzz lint cover run stop install package docker clean clean-data help

build: ## Build ./bin/dbdb
	@empty=$$(sed -n 's|.* // \(.*\) is empty: write it here$$|\1|p' raft/rules.go); [ -z "$$empty" ] || { \
		echo "$$empty in raft/rules.go is empty: make learn goes on there"; exit 1; }
	CGO_ENABLED=0 go build $(STAMP) -trimpath -o bin/dbdb ./cmd/dbdb

test: ## Run the tests, including simulation and real processes (not tests/bench)
	go test ./...

quick: ## Run the unit tests, except those of the CLI, in 15 seconds
	go test -short ./raft/... ./rpc ./kvstore/... ./httpapi/... ./tests/scripts

race: ## Run the tests under the race detector
	go test -race ./...

sim: ## Run the deterministic simulation: SEEDS=2000 seeds, starting at FROM=1
	go test ./tests/sim -run TestSim -count=1 -timeout 0 -seeds=$(SEEDS) -from=$(FROM) -marks=$(if $(OWN),false,true) -v

partition: ## Test network partitions: scripts, simulation, then real processes FOR=20s
	$(if $(OWN),go run ./tests/learn -check,go test ./tests/scripts ./tests/play -count=1)
	go test ./tests/sim -count=1
	@[ "$$(uname)" = Linux ] || echo 'Left out: only Linux can cut the network of real processes.'
	[ "$$(uname)" != Linux ] || go test ./tests/cluster -run Partition -count=1 -timeout 0 -for=$(FOR) -nodes=3 -v
	[ "$$(uname)" != Linux ] || go test ./tests/cluster -run Partition -count=1 -timeout 0 -for=$(FOR) -nodes=5 -v

explore: ## Model-check a small cluster; LEVEL=figure-8 selects one set of bounds
	go test ./tests/explore -run TestExplore -count=1 -timeout 0 -level=$(LEVEL) -v

mutants: ## Run mutation tests and show which test kills each mutant; M=figure-8 selects one
	go run ./tests/mutants $(M)

mutant: ## List mutants as exercises; M=1 shows the symptom, then the answer
	go run ./tests/mutants -exercise $(M)

learn: ## Implement Raft's Figure 2 yourself; CHECK=1 grades it, for teachers and CI
	@go run ./tests/learn $(if $(CHECK),-check) $(RULE)

playground: ## Step through Raft in the browser; REPORT=night.json replays your cluster's elections
	go run ./tests/playground -open $(REPORT)

site: ## Build the playground as a static site in bin/site
	rm -rf bin/site
	go run ./tests/playground -site bin/site

bench: ## Compare dbdb with etcd and hashicorp/raft, or AGAINST=HEAD~3; ROWS=set64,get64 ROUNDS=5
	cd tests/bench && go run . -against '$(AGAINST)' -rows '$(ROWS)' -rounds $(or $(ROUNDS),0) $(FLAGS)

# To make an input small that only covers something new would take Go a minute each, hence
# 100x. At the end of FUZZTIME Go 1.26 may call its own deadline a failure
# (golang/go#75804): it is one only if there is an input.
fuzz: ## Fuzz each target in PACKAGES=./... for FUZZTIME=30s; stop at the first failure
	@log=$$(mktemp); table=$$(mktemp); trap 'rm -f "$$log" "$$table"' EXIT; \
	row() { printf '%-46s %11s %5s  %s\n' "$$@" >> "$$table"; }; \
	row target executions new result; \
	targets=$$(go test -list '^Fuzz' $(PACKAGES) | awk '/^Fuzz/ {names[n++] = $$1} /^ok/ {for (k = 0; k < n; k++) print $$2 ":" names[k]; n = 0}'); \
	for target in $$targets; do \
		package=$${target%:*}; name=$${target#*:}; result=ok; \
		echo "=== $$name of $$package"; \
		go test "$$package" -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 100x 2>&1 | tee "$$log" || \
			{ grep -qx ' *context deadline exceeded' "$$log" && ! grep -q "$$name/" "$$log"; } || result=FAILED; \
		counts=$$(sed -n 's/.* execs: \([0-9]*\) .* interesting: \([0-9]*\) .*/\1 \2/p' "$$log" | tail -n 1); \
		row "$$name" $${counts:-0 0} "$$result"; \
		[ "$$result" = ok ] || break; \
	done; \
	echo; cat "$$table"; \
	[ "$$result" = ok ] || { input=$$(grep -o "$$name/[^ ]*" "$$log" | tail -n 1); \
		echo "to repeat it: go test $$package -run '^$${input/\//\$$/^}\$$'"; exit 1; }

lint: ## gofmt, go vet, staticcheck
	@unformatted=$$(gofmt -l .); [ -z "$$unformatted" ] || { echo "not gofmt-ed: $$unformatted"; exit 1; }
	go vet ./...
	go run $(STATICCHECK) ./...

cover: ## Coverage of the packages under raft/
	go test -cover ./raft/...

run: build ## Run three nodes on the README's ports; Ctrl-C stops them
	@data=data$(if $(OWN),/learn); mkdir -p $$data; \
	if ps -o args= -p "$$(cat data/run.pid 2>/dev/null)" 2>/dev/null | grep -q bin/dbdb; then \
		echo "make run is running already; make stop ends it"; exit 1; fi; \
	echo $$$$ > data/run.pid; \
	[ $$data = data ] || echo "This database runs on your Raft. Its data is in $$data."; \
	set -m; `# groups of their own: Ctrl-C reaches the nodes once, through the trap` \
	trap 'trap "" INT TERM; kill $$(jobs -p) 2>/dev/null; wait; rm -f data/run.pid; exit 0' INT TERM; \
	./bin/dbdb --data-dir $$data/node1 --node-id node1 --raft-port 2221 --http-port 8221 --bootstrap & \
	./bin/dbdb --data-dir $$data/node2 --node-id node2 --raft-port 2222 --http-port 8222 --join localhost:8221 & \
	./bin/dbdb --data-dir $$data/node3 --node-id node3 --raft-port 2223 --http-port 8223 --join localhost:8221 & \
	wait; rm -f data/run.pid

# `make run` stops its own nodes: a second signal would end them at once.
stop: ## Stop the three nodes, including any restarted by hand
	@run=$$(cat data/run.pid 2>/dev/null || :); stopped=; \
	for pid in $$run $$(cat data/*/LOCK data/learn/*/LOCK 2>/dev/null); do \
		if ps -o ppid=,args= -p "$$pid" | awk -v run="$$run" '/bin\/dbdb/ && $$1 != run {ok = 1} END {exit !ok}'; then \
			kill "$$pid"; stopped=1; fi; \
	done; [ "$$stopped" ] || echo "nothing to stop"

# Under sudo there is often no Go: then it installs what "make build" has built.
install: $(if $(shell command -v go),build) ## Install dbdb, its completions and manual under PREFIX=/usr/local
	@install -d $(addprefix $(DESTDIR)$(PREFIX)/,bin share/bash-completion/completions share/zsh/site-functions share/fish/vendor_completions.d)
	install -m 755 $(BINARY) $(DESTDIR)$(PREFIX)/bin/dbdb
	@umask 022; cd $(DESTDIR)$(PREFIX)/share; dbdb=$(CURDIR)/bin/dbdb; \
	$$dbdb completion bash > bash-completion/completions/dbdb; \
	$$dbdb completion zsh > zsh/site-functions/_dbdb; \
	$$dbdb completion fish > fish/vendor_completions.d/dbdb.fish
	@for file in $(MANUAL); do \
		install -d $$(dirname $(DESTDIR)$(PREFIX)/share/doc/dbdb/$$file); \
		install -m 644 $$file $(DESTDIR)$(PREFIX)/share/doc/dbdb/$$file; done

package: build ## Make archives for Linux and macOS and .deb packages in bin/package
	@rm -rf bin/package; mkdir -p bin/package; trees=$$(mktemp -d); trap 'rm -rf "$$trees"' EXIT; \
	tar --version | grep -q GNU && owner='--owner=0 --group=0' || owner='--uid 0 --gid 0'; \
	for target in $(TARGETS); do \
		export VERSION=$(VERSION) ARCH=$${target#*/} ROOT=$$trees/$$target; \
		CGO_ENABLED=0 GOOS=$${target%/*} GOARCH=$$ARCH go build $(STAMP) -trimpath -o "$$ROOT.bin" ./cmd/dbdb; \
		$(MAKE) -s install -o build BINARY="$$ROOT.bin" DESTDIR="$$ROOT" PREFIX= >/dev/null; \
		tar -C "$$ROOT" $$owner -czf "bin/package/dbdb-$$VERSION-$${target%/*}-$$ARCH.tar.gz" .; \
		[ $${target%/*} = darwin ] || go run $(NFPM) package -f cmd/dbdb/package/nfpm.yaml -p deb -t bin/package >/dev/null; \
	done; ls bin/package

docker: ## Build the image IMAGE=dbdb; uses a local build if the Go image cannot be pulled
	@if docker image inspect golang:1.26 >/dev/null 2>&1 || docker pull -q golang:1.26 2>/dev/null; then \
		docker build -t $(IMAGE) .; \
	else \
		echo "golang:1.26 cannot be pulled: the image's final stage is made from a binary built on this machine"; \
		context=$$(mktemp -d); trap 'rm -rf "$$context"' EXIT; mkdir "$$context/data"; \
		CGO_ENABLED=0 GOOS=linux GOARCH=$$(docker version -f '{{.Server.Arch}}') go build -trimpath -o "$$context/dbdb" ./cmd/dbdb; \
		sed -n '/^FROM scratch/,$$p' Dockerfile | \
			sed -e 's|--from=build ||' -e 's|/src/bin/dbdb|dbdb|' -e 's| /data /data| data /data|' > "$$context/Dockerfile"; \
		docker build -t $(IMAGE) "$$context"; \
	fi

clean: ## Remove build output, but keep data
	rm -rf bin coverage.out

clean-data: ## Delete all data stored by `make run`
	rm -rf data

help: ## Show this list
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "  make %-11s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
