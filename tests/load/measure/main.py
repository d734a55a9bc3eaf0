"""Measures everything that the manual publishes, with one binary on one machine, and writes the pages. `make measure` runs it.

A step that has finished with this binary on this processor is not repeated, so the same command continues an interrupted run.
"""

import argparse
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import faults
import overload
import recovery
import size
import sizing
import throughput
from run import Run
from steps import STEPS, Step

ROOT = Path(__file__).resolve().parents[3]
RESULTS = ROOT / "docs/internals/results"
SIZING = ROOT / "docs/operating/sizing.md"
PAGES = {"throughput": throughput, "overload": overload, "faults": faults, "recovery": recovery, "size": size}


def main() -> int:
    options = parse_options()
    run = Run.of(options.program.resolve(), options.has_pgo, Path(os.environ["CARGO_TARGET_DIR"]) / "measure")
    for name in options.again:
        shutil.rmtree(run.directory / name, ignore_errors=True)
    due = [step for step in STEPS if not run.has(step.name) and step.name in (options.only or [step.name])]
    print(f"{len(due)} steps are due, in about {sum(step.minutes for step in due)} minutes; their reports go to {run.directory}")
    # No compiler may run beside a measurement.
    for command in dict.fromkeys(step.tool.build for step in due):
        subprocess.run(command, cwd=ROOT, check=True)
    failed = [step.name for step in due if not measure(step, run)]
    write_pages(run)
    if failed:
        print(f"failed: {', '.join(failed)}; the same command repeats only these", file=sys.stderr)
    return 1 if failed else 0


def parse_options() -> argparse.Namespace:
    names = [step.name for step in STEPS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="the binary of a package")
    parser.add_argument("--no-pgo", dest="has_pgo", action="store_false", help="note on the pages that it was built without PGO")
    parser.add_argument("--only", nargs="+", choices=names, metavar="STEP", help=f"run only these of: {', '.join(names)}")
    parser.add_argument("--again", nargs="+", choices=names, metavar="STEP", default=[], help="forget the results of these first")
    return parser.parse_args()


def measure(step: Step, run: Run) -> bool:
    """Returns whether the step has given usable results."""
    directory, started = run.directory / step.name, time.monotonic()
    # Some tools add to the reports that they find.
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    print(f"== {step.name}: about {step.minutes} min", flush=True)
    with open(directory / "log", "w") as log:
        code = subprocess.run(step.command(run.program, directory), cwd=ROOT, stdout=log, stderr=log).returncode
    problem = step.problem(code, directory)
    if problem is None:
        run.finish(step.name)
    print(f"   {problem or 'done'} after {time.monotonic() - started:.0f} s; see {directory / 'log'}", flush=True)
    return problem is None


def write_pages(run: Run) -> None:
    """A page is written only from one complete run."""
    for name, page in PAGES.items():
        if missing := [step for step in page.NEEDS if not run.has(step)]:
            print(f"{name}.md is unchanged; it needs: {', '.join(missing)}")
            continue
        (RESULTS / f"{name}.md").write_text(f"# {page.TITLE}\n\n{run.stamp(page.NEEDS)}\n\n{page.text(run)}")
        if page is overload:
            shutil.copy(run.directory / "curves/curves-summary.svg", RESULTS / overload.PLOT)
        if page is size:
            SIZING.write_text(sizing.with_table(SIZING.read_text(), size.costs(run)))
        print(f"{name}.md is written")


if __name__ == "__main__":
    sys.exit(main())
