# Quorate. `make` without a target lists the targets.
#
# All clones of a user share one target directory, and everything that links RocksDB is built with one profile, so that
# nothing is compiled twice.

SHELL := /bin/bash
.DEFAULT_GOAL := help

export CARGO_TARGET_DIR ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/quorate/target

QUORATE := $(CARGO_TARGET_DIR)/release/quorate
OPTIMISED_DIR := $(CARGO_TARGET_DIR)/optimised
LAST_CLONE := $(CARGO_TARGET_DIR)/last-clone
DEMO_DIR ?= quorate-demo
# The commit of the last release.
RELEASED := c4f039ba

# PGO=yes builds with profile-guided optimisation, for `package`, `image` and `bench-peers`. PROGRAM=path builds nothing.
# It is the default of `package` and `release-files` where LLVM is installed.
ifndef PGO
PGO := $(or $(if $(PROGRAM),,$(if $(filter package release-files,$(MAKECMDGOALS)),$(shell deploy/package/optimise.sh --check && echo yes))),no)
endif
$(if $(filter yes no,$(PGO)),,$(error PGO must be yes or no))
BINARY = $(or $(PROGRAM),$(if $(filter yes,$(PGO)),$(OPTIMISED_DIR)/quorate,$(QUORATE)))
BUILD_BINARY = $(if $(PROGRAM),,$(if $(filter yes,$(PGO)),optimised,build))

REPORTS := $(CURDIR)/dist/results
SCREENSHOTS := $(CURDIR)/docs/screenshots

.PHONY: help demo screenshots reference libraries test lint sim mutants fuzz bench bench-peers storm storm-mutant morning morning-curves chaos chaos-mutants chaos-clean build deps clean-demo

# Lists each target that has a comment after "##", under the headings that begin with "##@".
help:
	@awk -F ':[^#]*## ' '/^##@ / { printf "%s%s\n", gap, substr($$0, 5); gap = "\n" } \
		/^[a-z-]+:.*## / { printf "  %-22s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

##@ Build and try

demo: build ## build, and start a cluster on this machine
	@exec $(QUORATE) demo --dir $(DEMO_DIR) $(DEMO_FLAGS)

clean-demo: ## delete the data of the demo
	@rm -rf -- $(DEMO_DIR)
	@echo "removed $(DEMO_DIR)"

build: deps ## build the program `quorate`
	@cargo build --release --locked --workspace --bin quorate

.PHONY: optimised
optimised: deps ## build it with profile-guided optimisation, as `make package` does; needs llvm-profdata
	@deploy/package/optimise.sh $(OPTIMISED_DIR)

deps: ## install missing build dependencies and compile RocksDB
	@deploy/install-build-deps.sh
	@deploy/build-rocksdb.sh
	@$(MAKE) --no-print-directory own-target

.PHONY: own-target
# Removes what another clone has built. Cargo compares only file times, and would consider it up to date.
own-target:
	@grep -qsxF '$(CURDIR)' $(LAST_CLONE) || { cargo clean --quiet --locked --release --workspace && cargo clean --quiet --locked --workspace \
		&& rm -rf $(OPTIMISED_DIR) && mkdir -p $(CARGO_TARGET_DIR) && echo '$(CURDIR)' > $(LAST_CLONE); }

.PHONY: docs audit
docs: ## build the manual as a site with search, into dist/manual or into DOCS_DIR
	@mdbook=$$(.ci/need mdbook) && python3 -B deploy/manual/build.py "$$mdbook" $(or $(DOCS_DIR),dist/manual)

##@ Check a change

.PHONY: check quick sweeps
check: $(if $(PLAN),,deps) ## before a commit: lint, and test what has changed since main, or since BASE; PLAN=1 only prints the choice
	@.ci/check $(if $(PLAN),--plan)

quick: own-target ## test the ledger and the program files, without C++ or a browser; TEST=name runs some
	@cargo test --locked --quiet --tests $(TEST)

test: deps ## run all tests; TEST=name runs those whose names contain it
	@.ci/test $(TEST)

lint: $(if $(FIX),,deps) ## check formatting, clippy, scripts and licences; FIX=1 formats instead
	@.ci/lint-all $(if $(FIX),--fix)

sweeps: deps ## run only the long searches, at their full size: many seeds, scenarios and programs, and planted bugs
	@.ci/test --sweeps

reference: deps ## write docs/reference again, after a change of protos, commands, keys, reasons, limits or metrics
	@WRITE_REFERENCE=1 RUSTC_WRAPPER=$(CURDIR)/.ci/rustc cargo test --locked --release --workspace --bin quorate reference::

libraries: ## bundle the browser libraries of the till and the console again, after a change in gateway/web/libraries
	@rm -rf $(CARGO_TARGET_DIR)/libraries/source && mkdir -p $(CARGO_TARGET_DIR)/libraries/vendor
	@cp -r gateway/web/libraries $(CARGO_TARGET_DIR)/libraries/source
	@cd $(CARGO_TARGET_DIR)/libraries/source && npm ci --silent --ignore-scripts && node node_modules/esbuild/install.js \
		&& npm run --silent bundle && python3 -B licences.py
	@cp $(CARGO_TARGET_DIR)/libraries/vendor/{libraries,qr}.js gateway/web/vendor/
	@sha256sum gateway/web/vendor/{libraries,qr}.js

screenshots: build ## take the pictures of the README from a demo of its own, with Node.js 26 and Chromium
	@deploy/install-build-deps.sh --browser
	@mkdir -p $(SCREENSHOTS)
	@web=$$(.ci/need browser) && QUORATE=$(QUORATE) node $$web/screenshots.mjs $(SCREENSHOTS)
	@web=$$(.ci/need browser) && QUORATE=$(QUORATE) node $$web/console-screenshots.mjs $(SCREENSHOTS)

audit: ## look up security advisories for crates and bundled npm packages; needs the network
	@.ci/audit

##@ Search for faults

sim: deps ## simulate a cluster: SEEDS=0..10000 runs many seeds, SEED=7 replays one (VERBOSE=1 prints its log)
	@cargo build --release --locked --workspace --bin quorate-sim
	@exec $(CARGO_TARGET_DIR)/release/quorate-sim $(or $(SEED),$(SEEDS)) $(if $(VERBOSE),--verbose) $(SIM_FLAGS)

.PHONY: years
years: deps ## run the ledger for years beside a model: SEEDS=0..1000 runs 2,000 years, SEED=7 replays one; YEARS_FLAGS=--help
	@cargo build --release --locked --workspace --bin quorate-years
	@exec $(CARGO_TARGET_DIR)/release/quorate-years $(or $(SEED),$(SEEDS)) $(YEARS_FLAGS)

mutants: deps ## show that the simulation finds deliberate bugs; BUG=stale-read SEED=53 replays one
	@program=$$(tests/faults/mutants/build.sh quorate-sim) && exec $$program \
		$(or $(SEED),$(SEEDS)) --bugs $(or $(BUG),all) $(if $(VERBOSE),--verbose) $(SIM_FLAGS)

fuzz: deps ## fuzz every decoder with coverage guidance, FUZZ_TIME seconds each (20)
	@tests/faults/fuzz/run.sh

chaos: deps ## inject faults into a cluster of real processes: make chaos CHAOS_FLAGS='--duration 20m', or '--profile zones'
	@cargo build --release --locked --workspace --bin quorate --bin quorate-chaos
	@exec $(CARGO_TARGET_DIR)/release/quorate-chaos $(CHAOS_FLAGS)

chaos-mutants: deps ## show that chaos runs find deliberate bugs; BUG=double-apply runs one
	@cargo build --release --locked --workspace --bin quorate-chaos
	@program=$$(tests/faults/mutants/build.sh quorate) && exec $(CARGO_TARGET_DIR)/release/quorate-chaos \
		--program $$program --mutants $(or $(BUG),all) $(CHAOS_FLAGS)

chaos-clean: ## remove the mounts and files of chaos runs that were killed
	@cargo build --release --locked --workspace --bin quorate-chaos
	@exec $(CARGO_TARGET_DIR)/release/quorate-chaos --clean

storm-mutant: deps ## show that the short storm of `make test` fails without admission control
	@tests/faults/mutants/storm.sh

.PHONY: overload-rules
overload-rules: ## switch off one rule of overload control at a time, and show that its test fails; RULES='pauses deferral' runs some
	@tests/faults/mutants/rules.sh $(RULES)

.PHONY: test-month
test-month: deps ## play a month of fuel with faults, and compare statements, the feed and the stations' books; 13 minutes
	@QUORATE_MONTH_DAYS=30 RUST_TEST_NOCAPTURE=1 cargo test --locked --release --workspace --test cluster month::

.PHONY: test-terminals
test-terminals: deps ## play hundreds of random scenarios at the three terminals, and measure them on slow lines; an hour
	@QUORATE_TERMINALS=full RUST_TEST_THREADS=1 RUST_TEST_NOCAPTURE=1 cargo test --locked --release --workspace --test cluster scenarios::

.PHONY: test-locales
test-locales: $(if $(PROGRAM),,build) ## exchange tables and statements with LibreOffice, which must be installed, in ten locales; LOCALES_FLAGS=--help
	@python3 -B tests/deploy/tables/locales.py $(or $(PROGRAM),$(QUORATE)) $(LOCALES_FLAGS)

.PHONY: test-browsers
test-browsers: $(if $(PROGRAM),,build) ## run the till's main path in Debian's Firefox and WebKit, which must be installed; slow
	@gecko=$$(.ci/need geckodriver) && firefox=$$(.ci/need firefox) && webkit=$$(.ci/need webkit) && web=$$(.ci/need browser) \
		&& QUORATE=$(abspath $(or $(PROGRAM),$(QUORATE))) GECKODRIVER=$$gecko FIREFOX=$$firefox WEBKIT_DRIVER=$$webkit \
		exec xvfb-run --auto-servernum node --test-reporter=spec $$web/engines.mjs

##@ Measure

.PHONY: measure
# The optimised binary differs from build to build, and an interrupted run continues only with the same one.
measure: deps ## as root: measure all that the manual publishes, and write its pages; resumable, 90 minutes; MEASURE_FLAGS=--help
	@test -x $(or $(PROGRAM),$(OPTIMISED_DIR)/quorate) $(if $(PROGRAM),,|| $(MAKE) --no-print-directory optimised)
	@exec python3 -B tests/load/measure/main.py $(or $(PROGRAM),$(OPTIMISED_DIR)/quorate) $(MEASURE_FLAGS)

bench: build ## run the benchmarks at their full size, or one: BENCH_FLAGS='register --rows 20000' or --help; like the targets below, it writes dist/results/
	@cargo bench --locked --profile release --workspace --bench bench -- $(BENCH_FLAGS)
ifndef BENCH_FLAGS
	@cargo bench --locked --profile release --package quorate-gateway --bench public
	@deploy/install-build-deps.sh --browser
	@web=$$(.ci/need browser) && QUORATE=$(QUORATE) node $$web/bench.mjs $(REPORTS) && tests/load/meter/stamp.sh $(REPORTS)/pages.md
endif

bench-peers: $(BUILD_BINARY) ## compare with PostgreSQL, Redis and etcd; PGO=yes measures the binary of a package; PEERS_FLAGS='--rounds 1 --seconds 3' is quick
	@cargo build --quiet --locked --release --manifest-path tests/load/peers/Cargo.toml --target-dir $(CARGO_TARGET_DIR)/peers
ifndef PROGRAM
	@cargo build --release --locked --workspace --bin quorate --features system-allocator && cp $(QUORATE) $(QUORATE)-counted
	@cargo build --release --locked --workspace --bin quorate
endif
	@exec $(CARGO_TARGET_DIR)/peers/release/quorate-peers --program $(abspath $(BINARY)) \
		$(if $(PROGRAM),,--counted-program $(QUORATE)-counted) $(PEERS_FLAGS)

storm: deps ## send a cluster more customers than it can serve; CONTROL=1 also runs it without admission
	@cargo build --release --locked --workspace --bin quorate --bin quorate-morning
	@control=$(if $(CONTROL),$$(tests/faults/mutants/build.sh quorate)) && exec $(CARGO_TARGET_DIR)/release/quorate-morning storm \
		$${control:+--control $$control} $(STORM_FLAGS)

morning: deps ## play 11 March 2020 with 60,000 terminals; MORNING_FLAGS='--scale 0.1' is smaller, CONTROL=0 omits the control
	@cargo build --release --locked --workspace --bin quorate --bin quorate-morning
	@control=$(if $(filter 0,$(CONTROL)),,$$(tests/faults/mutants/build.sh quorate)) && exec $(CARGO_TARGET_DIR)/release/quorate-morning \
		$${control:+--control $$control} $(MORNING_FLAGS)

morning-curves: deps ## as root: draw sales against load for each limit; CURVES_FLAGS='--limits nodes --runs 1' is shorter, CONTROL=0 omits the control
	@cargo build --release --locked --workspace --bin quorate --bin quorate-morning
	@control=$(if $(filter 0,$(CONTROL)),,$$(tests/faults/mutants/build.sh quorate)) && exec $(CARGO_TARGET_DIR)/release/quorate-morning curves \
		$${control:+--control $$control} $(CURVES_FLAGS)

##@ Package and release

# With PROGRAM=path, these targets use that program and build none.
.PHONY: package image test-deploy test-package test-container test-helm test-install
package: $(BUILD_BINARY) ## write a .deb and a .tar.gz into dist, or into PACKAGE_DIR; PGO=no builds faster, and a slower binary
	@deploy/package/build.sh $(BINARY) $(or $(PACKAGE_DIR),dist)

image: $(BUILD_BINARY) ## build the container image; IMAGE names it, and BASE its base (scratch)
	@deploy/container/build.sh $(BINARY)

.PHONY: wheel release-files
wheel: ## write the wheel and the source distribution of the Python package into dist, or into PACKAGE_DIR
	@python=$$(.ci/need python-package) && $$python -m build --no-isolation --outdir $(or $(PACKAGE_DIR),dist) gateway/python

release-files: $(BUILD_BINARY) ## write the packages, the image, the wheel and their checksums into an empty dist; TAG=v1.2.0 checks the version
	@deploy/package/release.sh $(BINARY) $(or $(PACKAGE_DIR),dist) $(TAG)

# In a directory that it has used before, Cargo builds a crate against the earlier packages of the same version.
.PHONY: crates
crates: ## package the crates for terminals into dist, or into PACKAGE_DIR, and build each from its package
	@mkdir -p $(CARGO_TARGET_DIR) $(or $(PACKAGE_DIR),dist)
	@build=$$(mktemp -d $(CARGO_TARGET_DIR)/crates.XXXXXX) && trap 'rm -rf "$$build"' EXIT \
		&& CARGO_PROFILE_DEV_DEBUG=0 cargo package --locked --target-dir "$$build" $(CRATES_FLAGS) \
			$(addprefix --package quorate-,proto link client terminal) \
		&& cp "$$build"/package/*.crate $(or $(PACKAGE_DIR),dist)

# `cargo install` compiles the program again, so PROGRAM leaves it out, unless CARGO_INSTALL=yes is given.
export CARGO_INSTALL ?= $(if $(PROGRAM),no,yes)

test-deploy: $(if $(PROGRAM),,build) ## as root: test the packages, the image, the chart, the install and upgrade pages, the alerts and the proxies
	@tests/deploy/all.sh $(or $(PROGRAM),$(QUORATE))

test-package test-container test-helm test-install test-mounts: test-%: $(if $(PROGRAM),,build)
	@python3 -B tests/deploy/packaging/$*.py $(or $(PROGRAM),$(QUORATE))

.PHONY: test-recovery
test-recovery: $(if $(PROGRAM),,build) ## as root: rehearse, damage the archive, destroy all machines and recover; ARCHIVE=directory or bucket runs one
	@python3 -B tests/deploy/packaging/recovery.py $(or $(PROGRAM),$(QUORATE)) $(ARCHIVE)

.PHONY: test-shared-machine
test-shared-machine: $(if $(PROGRAM),,build)
	@python3 -B tests/deploy/packaging/shared_machine.py $(or $(PROGRAM),$(QUORATE))

.PHONY: test-rotation
test-rotation: $(if $(PROGRAM),,build) ## as root: three years on a shifted clock, in which every secret is replaced during sales; needs faketime
	@python3 -B tests/deploy/packaging/rotation.py $(or $(PROGRAM),$(QUORATE))

.PHONY: test-kubernetes
test-kubernetes: $(if $(PROGRAM),,build) ## as root: install, upgrade, break and recover the chart on a real Kubernetes; OLD=PATH names the last release's binary; slow
	@old=$(or $(OLD),$$(tests/released/build.sh $(RELEASED))) && PYTHONPATH=tests/deploy/packaging \
		exec python3 -B tests/deploy/kubernetes/main.py --new $(or $(PROGRAM),$(QUORATE)) --old "$$old" --released $(RELEASED)

.PHONY: test-proxies
test-proxies: $(if $(PROGRAM),,build) ## run deploy/proxies with Debian's HAProxy and nginx, which must be installed
	@haproxy=$$(.ci/need haproxy) && nginx=$$(.ci/need nginx) && openssl=$$(.ci/need openssl) && web=$$(.ci/need browser) \
		&& QUORATE=$(abspath $(or $(PROGRAM),$(QUORATE))) HAPROXY=$$haproxy NGINX=$$nginx OPENSSL=$$openssl QUORATE_WEB=$$web \
		exec node --test-reporter=spec tests/deploy/proxies.test.mjs

.PHONY: test-till-upgrade
test-till-upgrade: $(if $(PROGRAM),,build) ## upgrade gateways under sixteen tills, behind both proxies; OLD=PATH names the last release's binary
	@haproxy=$$(.ci/need haproxy) && nginx=$$(.ci/need nginx) && openssl=$$(.ci/need openssl) && web=$$(.ci/need browser) \
		&& old=$(or $(OLD),$$(tests/released/build.sh $(RELEASED))) \
		&& QUORATE=$$old UPGRADED=$(abspath $(or $(PROGRAM),$(QUORATE))) HAPROXY=$$haproxy NGINX=$$nginx OPENSSL=$$openssl QUORATE_WEB=$$web \
		exec node --test-reporter=spec tests/deploy/till-upgrade.test.mjs

.PHONY: test-alerts
test-alerts: $(if $(PROGRAM),,build) ## inject faults under a real Prometheus and check the alerts; needs root; FAULTS=hung-disk,clone runs some
	@cargo build --release --locked --workspace --bin quorate-alerts
	@exec $(CARGO_TARGET_DIR)/release/quorate-alerts --program $(abspath $(or $(PROGRAM),$(QUORATE))) $(if $(FAULTS),--faults $(FAULTS))

.PHONY: test-upgrade-page
test-upgrade-page: $(if $(PROGRAM),,build)
	@RELEASED=$(RELEASED) python3 -B tests/deploy/packaging/upgrade.py $(or $(PROGRAM),$(QUORATE))

.PHONY: test-upgrade fixture
test-upgrade: deps ## upgrade clusters of the last release under load, and return to it; OLD=PATH names its binary
	@cargo build --release --locked --workspace --bin quorate --bin quorate-upgrade
	@old=$(or $(OLD),$$(tests/released/build.sh $(RELEASED))) \
		&& exec $(CARGO_TARGET_DIR)/release/quorate-upgrade --old "$$old" --new $(QUORATE) $(UPGRADE_FLAGS)

fixture: deps ## record what a release stores and answers: make fixture COMMIT=HEAD FIXTURE=k
	$(if $(and $(COMMIT),$(FIXTURE)),,$(error name the release and its fixture: COMMIT=HEAD FIXTURE=k))
	@cargo build --release --locked --workspace --bin quorate-record
	@program=$$(tests/released/build.sh $(COMMIT)) && sources=$$(mktemp -d) && trap 'rm -rf "$$sources"' EXIT \
		&& git archive $(COMMIT) gateway/python proto/quorate | tar -xf - -C "$$sources" \
		&& $(CARGO_TARGET_DIR)/release/quorate-record --program "$$program" --sources "$$sources" tests/released/$(FIXTURE)

.PHONY: planted-breaks record-release
planted-breaks: deps ## show that the baseline fails on deliberate breaks
	@tests/released/baseline/plant.sh

record-release: deps ## make this build the baseline, if it keeps the last one, and empty the list of accepted breaks
	@facts=$$(mktemp -d) && trap 'rm -rf "$$facts"' EXIT && mkdir -p "$$facts"/{baseline/record,stored} \
		&& RECORD_RELEASE_INTO="$$facts" RUSTC_WRAPPER=$(CURDIR)/.ci/rustc cargo test --locked --release --workspace \
			--bin quorate --test cluster -- reference::the_ baseline:: stored::protos:: \
		&& cp -r "$$facts"/* tests/released && sed -i '/^#/!d' tests/released/baseline/accepted.txt
