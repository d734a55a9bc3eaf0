"""Runs tables that LibreOffice saves in ten locales through every reader of a demo, and compares them with the clean tables.

The program is in Peru and has no other language, so that it says nothing about most of the files. A refusal must name an
option, which is then answered as the author of the file would. All holders and shops are invented.
In the other direction, LibreOffice opens a statement in each locale, and must find its sum, codes, names and days.

Usage: python3 tests/deploy/tables/locales.py PROGRAM [--port-base PORT] [--locales de-DE,th-TH] [--forms CSV,xlsx]
       [--only statements]
"""

import argparse
import contextlib
import csv
import json
import re
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator
from datetime import date, time
from decimal import Decimal
from pathlib import Path
from time import sleep
from typing import Any

import statements
from spreadsheet import COLUMNS, FORMS, LOCALES, Form, Locale, Table, save

PROGRAM = """id: fuel
time_zone: America/Lima
id_schemes: [{name: PERMIT, shapes: ["9{6,8}"]}]
cards: optional
unit: L
decimals: 3
classes: [car, van]
products: [{id: petrol, name: Petrol}, {id: diesel, name: Diesel}]
rules:
- {id: first, from: 2026-02-01T00:00, largest_sale: 100, allow: [{for: [car, van], amount: 40, per: week}]}
"""
SITES = "code,name,addr,type\n0102,'=1+1,Calle 1,01\n"
POLLS, POLL_SECONDS = 1200, 0.1
QUESTIONS_MAX = 10
# Lost in saving: the code page lacks the locale's digits or mark, and the refusal says so. Other Hijri day: LibreOffice computes
# that calendar in its own way, and a note warns of it.
OUTCOMES = ["read", "with options", "lost in saving", "other Hijri day", "refused", "misread"]


class RefusedError(Exception):
    """The table, or a row of it, was not read."""


def tables(locale: Locale) -> dict[str, Table]:
    one, two, three, four = locale.words.split()
    holders: Table = [["id", "class", "members", "until", "remark"]]
    sales: Table = [["date", "time", "id", "product", "quantity", "remark"]]
    return {
        "register": [*holders, [100001, "car", 1, date(2026, 7, 1), one], [100002, "van", 4, date(2026, 12, 31), two]],
        "unclear register": [*holders, [100003, "car", 2, date(2027, 2, 3), three]],
        "list": [
            *sales,
            [date(2026, 2, 27), time(9, 10), 100001, "diesel", Decimal("0.75"), one],
            [date(2026, 3, 2), time(15, 5), 100002, "petrol", Decimal("12.345"), two],
        ],
        "unclear list": [*sales, [date(2026, 3, 2), time(12, 30), 100003, "diesel", Decimal("1.125"), four]],
        "cards": [["id", "remark"], [100001, one], [100002, two]],
        "sites": [
            ["code", "name", "addr", "latitude", "longitude", "type"],
            [3001, f"{one} {two}", f"{three} 3, {four}", Decimal("-12.125"), Decimal("-77.0312"), 1],
            [3002, four, f"{three} 5", Decimal("-12.5"), Decimal("-77.25"), 47],
        ],
        "orders": [["code", "tills", "remark"], [3001, 3, one], [3002, 2, two]],
        "withdrawals": [["code", "till"], [3001, 2], [3002, 1]],
        "landmarks": [["name", "latitude", "longitude"], [f"{two} {four}", Decimal("-12.125"), Decimal("-77.0312")]],
    }


class Demo:
    """Each reader returns what it has made of a file, in a form that is the same whenever it reads the same."""

    def __init__(self, program: Path, work: Path, port: int) -> None:
        self.program, self.work, self.port = program, work, port
        self.last_output = ""

    def reader(self, table: str) -> Callable[[Path, list[str]], object]:
        reader: Callable[[Path, list[str]], object] = getattr(self, f"read_{table.split()[-1]}")
        return reader

    def run(self, *words: str | Path) -> Any:
        context = str(self.work / "demo/context.toml")
        command = [str(self.program), "--context", context, "--timeout", "60s", "--log", "error", "-o", "json"]
        done = subprocess.run([*command, *words], capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
        self.last_output = done.stdout
        if done.returncode == 0:
            return json.loads(done.stdout)
        answer = json.loads(done.stdout or done.stderr)
        raise RefusedError(answer["error"]["message"] if "error" in answer else json.dumps(answer, ensure_ascii=False))

    def written(self, *words: str | Path) -> list[dict[str, str]]:
        path = self.work / "written.csv"
        path.unlink(missing_ok=True)
        self.run(*words, "--csv", path)
        with path.open(encoding="utf-8-sig") as file:
            return list(csv.DictReader(file))

    def read_register(self, path: Path, options: list[str]) -> object:
        # After a real import, the next form would inherit this one's dialect.
        answer = self.import_register(path, "--dry-run", *options)
        return answer["valid"], answer["unchanged"]

    def import_register(self, path: Path, *options: str) -> Any:
        return self.run("admin", "register", "import", path, "--dated=2026-03-04", "--ignore-column=remark", *options)

    def read_sites(self, path: Path, options: list[str]) -> object:
        answer = self.run("admin", "sites", "import", path, *options)
        return answer["added"], answer["replaced"], answer["unchanged"]

    def read_list(self, path: Path, options: list[str]) -> object:
        return self.run("terminal", "upload", path, "--dry-run", *options)["lines"]

    def read_cards(self, path: Path, options: list[str]) -> object:
        issue = ["admin", "card", "issue", "--unregistered", "--from", path]
        return [row["id"] for row in self.written(*issue, *options)]

    def read_orders(self, path: Path, options: list[str]) -> object:
        self.withdraw_all()
        return Counter(row["site_code"] for row in self.written("admin", "device", "codes", "--from", path, *options))

    def read_withdrawals(self, path: Path, options: list[str]) -> object:
        self.read_orders(self.work / "orders.csv", [])
        self.run("admin", "device", "withdraw", "--from", path, "--reason", "a test", *options)
        return self.withdraw_all()

    def withdraw_all(self) -> list[int]:
        return [
            self.run("admin", "device", "withdraw", "--site", it, "--reason", "a test")["withdrawn"] for it in ["3001", "3002"]
        ]

    def read_landmarks(self, path: Path, options: list[str]) -> object:
        """Starts a second gateway, and searches for the place of the clean table."""
        text = (self.work / "demo/gateway-1/gateway.toml").read_text()
        text = re.sub(r"\[tills\][^\[]*", "", text).replace("../landmarks.csv", str(path))
        text += "\n[public.landmarks_dialect]\n"
        for option in options:
            key, value = option.removeprefix("--").replace("column=", "columns.").split("=", 1)
            text += f'{key.replace("-", "_")} = "{value}"\n'
        for port in [self.port, self.port + 50]:
            text = text.replace(f':{port}"', f':{port + 1}"')
        config, log = self.work / "demo/gateway-1/second.toml", self.work / "second.log"
        config.write_text(text)
        name = (self.work / "landmarks.csv").read_text(encoding="utf-8").splitlines()[1].split(",")[0]
        url = f"http://127.0.0.1:{self.port + 51}/v1/sites?q={urllib.parse.quote(name)}"
        with started([self.program, "gateway", "--config", config], log) as gateway:
            for _ in range(POLLS):
                if gateway.poll() is not None:
                    raise RefusedError(log.read_text())
                with contextlib.suppress(OSError), urllib.request.urlopen(url, timeout=30) as answer:
                    found = json.load(answer)
                    if "left out" in log.read_text():
                        raise RefusedError(log.read_text())
                    if found["complete"]:
                        return found.get("place"), [(it["code"], it.get("distance_m")) for it in found["sites"]]
                sleep(POLL_SECONDS)
        raise TimeoutError(log.read_text())


@contextlib.contextmanager
def started(command: list[str | Path], log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("w") as file, subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file) as process:
        try:
            yield process
        finally:
            process.terminate()


def answers(refusal: str, locale: Locale, form: Form) -> list[str]:
    """The options that a refusal names, with their true values."""
    known = [f"--decimal-mark {locale.mark}", f"--date-order {locale.order}", f"--calendar {locale.calendar}"]
    options = [option.replace(" ", "=") for option in known if option in refusal]
    if "whether to read" in refusal:
        # The last column has the remarks.
        options.append("--ignore-column=" + re.findall(r'--ignore-column "([^"]*)"', refusal)[-1])
    if "--encoding" in refusal and form.is_plain:
        options.append(f"--encoding={locale.encoding}")
    return options + [f"--column={name}={locale.header(name)}" for name in COLUMNS.split() if f'--column "{name}=' in refusal]


def attempt(demo: Demo, name: str, path: Path, expected: object, locale: Locale, form: Form) -> tuple[str, str]:
    """One of OUTCOMES, and what was needed or seen."""
    options: list[str] = []
    for _ in range(QUESTIONS_MAX):
        try:
            seen = demo.reader(name)(path, options)
        except RefusedError as refusal:
            new = [option for option in answers(str(refusal), locale, form) if option not in options]
            if not new:
                is_lost = "lost letters" in str(refusal) and b"?" in path.read_bytes()
                return "lost in saving" if is_lost else "refused", str(refusal)
            options += new
            continue
        if seen != expected:
            is_hijri = "Umm al-Qura" in demo.last_output
            return "other Hijri day" if is_hijri else "misread", f"{seen} in place of {expected}, with {options}"
        return "with options" if options else "read", " ".join(sorted({option.split("=")[0] for option in options}))
    return "refused", f"the questions do not end: {options}"


def try_locale(demo: Demo, locale: Locale, forms: list[Form]) -> Counter[str]:
    clean = {name: demo.work / f"{name}.csv" for name in tables(locale)}
    expected = {}
    for name, table in tables(locale).items():
        with clean[name].open("w", encoding="utf-8", newline="") as file:
            csv.writer(file).writerows(table)
        # The first import changes the cluster, and the second shows what an equal file gives.
        if name.endswith("register"):
            demo.import_register(clean[name])
        demo.reader(name)(clean[name], [])
        expected[name] = demo.reader(name)(clean[name], [])
        assert expected[name], f"the clean table {name} has no effect"
    outcomes: Counter[str] = Counter()
    for form in forms:
        for name, path in save(tables(locale), locale, form, demo.work).items():
            outcome, detail = attempt(demo, name, path, expected[name], locale, form)
            outcomes[outcome] += 1
            if outcome != "read":
                print(f"{locale.tag}, {form.name}, {name}: {outcome}: {' '.join(detail.split())[:400]}", flush=True)
            if outcome in OUTCOMES[2:]:
                demo.reader(name)(clean[name], [])
    return outcomes


@contextlib.contextmanager
def demo_in(work: Path, program: Path, port: int) -> Iterator[Demo]:
    (work / "fuel.yaml").write_text(PROGRAM)
    log = work / "demo.log"
    flags = ["--shards", "1", "--port-base", str(port), "--clock", "2026-03-04T10:00-05:00"]
    with started([program, "demo", "--dir", work / "demo", "--program", work / "fuel.yaml", *flags], log) as cluster:
        while "\nReady" not in log.read_text():
            if cluster.poll() is not None:
                sys.exit(log.read_text())
            sleep(POLL_SECONDS)
        yield Demo(program, work, port)


def try_tables(program: Path, port: int, locales: list[Locale], forms: list[Form]) -> bool:
    with tempfile.TemporaryDirectory() as folder, demo_in(Path(folder), program, port) as demo:
        results = {it.tag: try_locale(demo, it, forms) for it in locales}
    total = results["all"] = sum(results.values(), Counter[str]())
    print(f"\n| locale | {' | '.join(OUTCOMES)} |\n|---|{'--:|' * len(OUTCOMES)}")
    for tag, outcomes in results.items():
        print(f"| {tag} | {' | '.join(str(outcomes[it]) for it in OUTCOMES)} |")
    return total["refused"] + total["misread"] == 0 and total["read"] > 0


def saved_statement(demo: Demo) -> list[Path]:
    """The workbook and the CSV. A decimal comma turns one of their quantities into thousands, and the other into text."""
    sites, register, context = demo.work / "sites.csv", demo.work / "holders.csv", demo.work / "demo/context.toml"
    sites.write_text(SITES)
    demo.run("admin", "sites", "import", sites)
    demo.run("admin", "device", "enroll", "--site", "0102", "--device", "till-1", "--key", demo.work / "demo/terminal/device.key")
    context.write_text(re.sub(r'site = ".*"', 'site = "0102"', context.read_text()))
    register.write_text("id,class\n100001,car\n100002,van\n")
    demo.run("admin", "register", "import", register)
    demo.run("sell", "100001", "--line", "petrol=17.285")
    demo.run("sell", "100002", "--line", "diesel=30.03")
    for _ in range(POLLS):
        if {"17.285", "30.03"} <= {it["sold"] for it in demo.run("admin", "report", "sites")}:
            break
        sleep(POLL_SECONDS)
    paths = [demo.work / "statement.xlsx", demo.work / "statement.csv"]
    command: list[str | Path] = [demo.program, "--context", context, "admin", "report", "sites"]
    for path in paths:
        path.write_bytes(subprocess.check_output([*command, "--format", path.suffix[1:]]))
    return paths


def try_statements(program: Path, port: int, locales: list[Locale]) -> bool:
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        with demo_in(work, program, port) as demo:
            workbook, plain = saved_statement(demo)
        right = statements.expected(plain)
        assert right.sold == Decimal("47.315"), right
        assert ("0102", "=1+1", "2026-03-04") in right.rows, right
        print("\n| locale | workbook: sum | code | CSV: sum | code |\n|---|--:|---|--:|---|")
        wrong = 0
        for locale in locales:
            # The CSV is not judged. It shows that the locale has taken effect.
            readings = [statements.opened(path, locale, work) for path in [workbook, plain]]
            cells = [f"{it.sold} | {next((row[0] for row in it.rows if row[0].endswith('102')), '')}" for it in readings]
            print(f"| {locale.tag} | {' | '.join(cells)} |", flush=True)
            if readings[0] != right:
                wrong += 1
                print(f"{locale.tag}: misread: {readings[0]} in place of {right}")
    return bool(locales) and wrong == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--port-base", type=int, default=7800)
    parser.add_argument("--locales", default=",".join(it.tag for it in LOCALES))
    parser.add_argument("--forms", default=",".join(it.name for it in FORMS))
    parser.add_argument("--only", choices=["tables", "statements"])
    args = parser.parse_args()
    forms = [it for it in FORMS if it.name in args.forms.split(",")]
    locales = [it for it in LOCALES if it.tag in args.locales.split(",")]
    program = args.program.resolve()
    tables_pass = args.only == "statements" or try_tables(program, args.port_base, locales, forms)
    statements_pass = args.only == "tables" or try_statements(program, args.port_base, locales)
    return int(not (tables_pass and statements_pass))


if __name__ == "__main__":
    sys.exit(main())
