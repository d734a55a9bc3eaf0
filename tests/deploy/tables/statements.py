"""Opens a statement in LibreOffice as an accountant does, and lets it add up the column `sold`."""

import csv
import re
from dataclasses import dataclass
from decimal import Decimal
from pathlib import Path
from xml.etree import ElementTree

from spreadsheet import NAMESPACES, Locale, convert

OFFICE, TABLE = (f"{{urn:oasis:names:tc:opendocument:xmlns:{NAMESPACES[it]}:1.0}}" for it in ["office", "table"])


@dataclass(frozen=True)
class Reading:
    """What a payment depends on."""

    sold: Decimal
    # The code, the name and the first day of each row.
    rows: list[tuple[str, str, str]]


def expected(path: Path) -> Reading:
    """As a program reads the CSV."""
    with path.open(encoding="utf-8-sig") as file:
        rows = list(csv.DictReader(file))
    named = [(it["site_code"], it["site_name"].removeprefix("'"), it["first_date"]) for it in rows]
    return Reading(sum((Decimal(it["sold"]) for it in rows), Decimal()), sorted(named))


def opened(path: Path, locale: Locale, work: Path) -> Reading:
    folder = work / locale.tag / f"statement{path.suffix}"
    folder.mkdir(parents=True)
    convert([str(path)], "fods", locale, folder, work)
    document = folder / f"{path.stem}.fods"
    header, *rows = cells(document)
    names = [shown(it) for it in header]
    code, name, day, sold = map(names.index, ["site_code", "site_name", "first_date", "sold"])

    # The formula replaces the header. It has no stored result, so LibreOffice computes it.
    column = chr(ord("A") + sold)
    formula = f'<table:table-cell table:formula="of:=SUM([.{column}2:.{column}{len(rows) + 1}])"/>'
    text, first_row = document.read_text(encoding="utf-8"), r"(?s)<table:table-row.*?(?=</table:table-row>)"
    (folder / "sum.fods").write_text(re.sub(first_row, f"<table:table-row>{formula}", text, count=1), encoding="utf-8")
    (folder / "computed").mkdir()
    convert(["../sum.fods"], "fods", locale, folder / "computed", work)
    total = cells(folder / "computed/sum.fods")[0][0].attrib[f"{OFFICE}value"]
    named = [(shown(it[code]), shown(it[name]), it[day].get(f"{OFFICE}date-value", "no date")) for it in rows]
    return Reading(Decimal(total), sorted(named))


def cells(document: Path) -> list[list[ElementTree.Element]]:
    """The rows of the first sheet that are not empty."""
    sheet = next(ElementTree.parse(document).iter(f"{TABLE}table"))
    return [
        [cell for cell in row for _ in range(int(cell.get(f"{TABLE}number-columns-repeated", "1")))]
        for row in sheet.iter(f"{TABLE}table-row")
        if shown(row)
    ]


def shown(cell: ElementTree.Element) -> str:
    return "".join(cell.itertext()).strip()
