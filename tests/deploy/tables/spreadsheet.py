"""Lets LibreOffice save tables as it does in other countries. The words in other languages are model-translated."""

import subprocess
from dataclasses import dataclass
from datetime import date, time
from decimal import Decimal
from pathlib import Path
from xml.sax.saxutils import escape

Cell = str | int | Decimal | date | time
Table = list[list[Cell]]

# LibreOffice's numbers for character sets.
CHARSETS = {
    "windows-1252": 1,
    "windows-874": 32,
    "windows-1251": 34,
    "windows-1256": 38,
    "cp949": 62,
    "utf-8": 76,
    "utf-16": 65535,
}
COLUMNS = "id class members until date time product quantity code name addr latitude longitude type tills till remark"


@dataclass(frozen=True)
class Locale:
    tag: str
    # What Excel's plain CSV has there.
    encoding: str
    separator: str
    # What a user there answers when asked.
    mark: str
    order: str
    # That of its dates in CSV.
    calendar: str
    # Separated by commas, for each of COLUMNS. Empty: the English ones.
    headers: str
    # Ordinary words, for names and addresses.
    words: str

    def header(self, column: str) -> str:
        return (self.headers.split(",") if self.headers else COLUMNS.split())[COLUMNS.split().index(column)]


# fmt: off
LOCALES = [
    Locale("de-DE", "windows-1252", ";", "comma", "dmy", "gregorian",
           "Kennzeichen,Klasse,Mitglieder,Gültig bis,Datum,Uhrzeit,Produkt,Menge (L),Kennung,Name,Adresse,Breitengrad,Längengrad,"
           "Typ,Kassen,Kasse,Bemerkung", "Süß Mühle Straße Brücke"),
    Locale("es-ES", "windows-1252", ";", "comma", "dmy", "gregorian",
           "Cédula,Categoría,Miembros,Vencimiento,Fecha,Hora,Producto,Cantidad,Código,Nombre,Dirección,Latitud,Longitud,Tipo,Cajas,"
           "Caja,Observación", "Estación Peña Jardín Río"),
    Locale("fr-FR", "windows-1252", ";", "comma", "dmy", "gregorian",
           "Identifiant,Catégorie,Membres,Date de fin,Date,Heure,Produit,Quantité,Code,Nom,Adresse,Latitude,Longitude,Type,"
           "Caisses,Caisse,Remarque", "Marché Forêt Église Rivière"),
    Locale("en-US", "windows-1252", ",", "point", "mdy", "gregorian", "", "Café North Market Bridge"),
    Locale("ar-SA", "windows-1256", ";", "point", "dmy", "hijri",
           "رقم الهوية,الفئة,عدد الأفراد,تاريخ الانتهاء,التاريخ,الوقت,المنتج,الكمية,الرمز,الاسم,العنوان,خط العرض,"
           "خط الطول,النوع,tills,till,ملاحظة", "صيدلية النور السوق شارع"),
    Locale("fa-IR", "windows-1256", ";", "point", "ymd", "gregorian", "", "داروخانه بازار پل گلستان"),
    Locale("th-TH", "windows-874", ",", "point", "dmy", "buddhist",
           "เลขบัตร,กลุ่ม,members,วันหมดอายุ,วันที่,เวลา,สินค้า,จำนวน,รหัส,ชื่อ,ที่อยู่,ละติจูด,ลองจิจูด,ประเภท,tills,till,หมายเหตุ",
           "ร้านยา ตลาด ถนน สะพาน"),
    Locale("hi-IN", "utf-16", "\t", "point", "dmy", "gregorian",
           "पहचान संख्या,श्रेणी,सदस्य,समाप्ति तिथि,दिनांक,समय,उत्पाद,मात्रा,कोड,नाम,पता,अक्षांश,देशांतर,प्रकार,tills,till,टिप्पणी",
           "दुकान बाजार सड़क पुल"),
    Locale("ru-RU", "windows-1251", ";", "comma", "dmy", "gregorian",
           "Номер,Класс,members,Действует до,Дата,Время,Товар,Количество,Код,Название,Адрес,Широта,Долгота,"
           "Тип,tills,till,Примечание",
           "Аптека Рынок Улица Мост"),
    Locale("ko-KR", "cp949", ",", "point", "ymd", "gregorian",
           "차량번호,분류,가구원수,만료일,날짜,시각,품목,수량,코드,이름,주소,위도,경도,유형,계산대수,계산대,비고",
           "약국 시장 중앙 다리"),
]
# fmt: on


@dataclass(frozen=True)
class Form:
    name: str
    extension: str
    # Whether it has the locale's code page, and its short dates.
    is_plain: bool = False


FORMS = [
    Form("CSV", "csv", is_plain=True),
    Form("CSV UTF-8", "csv"),
    Form("xlsx", "xlsx"),
    Form("ods", "ods"),
    Form("xls", "xls"),
]

NAMESPACES = {"office": "office", "table": "table", "text": "text", "style": "style", "number": "datastyle"}


def save(tables: dict[str, Table], locale: Locale, form: Form, work: Path) -> dict[str, Path]:
    """The file of each table."""
    folder = work / locale.tag / form.name
    folder.mkdir(parents=True)
    for name, table in tables.items():
        (folder / f"{name}.fods").write_text(document(table, locale, form), encoding="utf-8")
    target = form.extension
    if target == "csv":
        target += (
            f":Text - txt - csv (StarCalc):{ord(locale.separator)},34,{CHARSETS[locale.encoding if form.is_plain else 'utf-8']}"
        )
    convert([f"{name}.fods" for name in tables], target, locale, folder, work)
    return {name: folder / f"{name}.{form.extension}" for name in tables}


def convert(files: list[str], target: str, locale: Locale, folder: Path, work: Path) -> None:
    """Opens the files with the locale's settings, and saves them in `folder` in the format `target`."""
    settings = work / "profile" / "user" / "registrymodifications.xcu"
    settings.parent.mkdir(parents=True, exist_ok=True)
    settings.write_text(
        '<oor:items xmlns:oor="http://openoffice.org/2001/registry"><item oor:path="/org.openoffice.Setup/L10N">'
        f'<prop oor:name="ooSetupSystemLocale" oor:op="fuse"><value>{locale.tag}</value></prop></item></oor:items>'
    )
    command = ["soffice", f"-env:UserInstallation={(work / 'profile').as_uri()}", "--headless", "--convert-to", target]
    subprocess.run([*command, *files], cwd=folder, check=True, capture_output=True, timeout=300)


def document(table: Table, locale: Locale, form: Form) -> str:
    """A flat OpenDocument file with typed cells, whose formats follow the locale."""
    names = " ".join(f'xmlns:{prefix}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0"' for prefix, name in NAMESPACES.items())
    header: list[Cell] = [locale.header(str(column)) for column in table[0]]
    rows = "".join(f"<table:table-row>{''.join(map(cell, row))}</table:table-row>" for row in [header, *table[1:]])
    return (
        f'<?xml version="1.0" encoding="UTF-8"?><office:document {names} office:version="1.2" '
        'office:mimetype="application/vnd.oasis.opendocument.spreadsheet">'
        f"<office:automatic-styles>{styles(locale, form)}</office:automatic-styles>"
        f'<office:body><office:spreadsheet><table:table table:name="list">{rows}</table:table></office:spreadsheet></office:body>'
        "</office:document>"
    )


def styles(locale: Locale, form: Form) -> str:
    calendar = "" if form.is_plain or locale.calendar == "gregorian" else f' number:calendar="{locale.calendar}"'
    length = "" if form.is_plain else ' number:style="long"'
    slash = "<number:text>/</number:text>"
    parts = slash.join(f"<number:{part}{calendar}{length}/>" for part in ["day", "month", "year"])
    # With these attributes, LibreOffice replaces a format by the locale's own.
    automatic = "" if calendar else ' number:automatic-order="true"' + ' number:format-source="language"' * form.is_plain
    clock = '<number:hours/><number:text>:</number:text><number:minutes number:style="long"/>'
    halves = "<number:text> </number:text><number:am-pm/>" * (locale.mark == "point")
    formats = (
        f'<number:date-style style:name="date-format"{automatic}>{parts}</number:date-style>'
        f'<number:time-style style:name="time-format">{clock}{halves}</number:time-style>'
    )
    style = '<style:style style:name="{0}" style:family="table-cell" style:data-style-name="{0}-format"/>'
    return formats + style.format("date") + style.format("time")


def cell(value: Cell) -> str:
    if isinstance(value, str):
        return f'<table:table-cell office:value-type="string"><text:p>{escape(value)}</text:p></table:table-cell>'
    if isinstance(value, date):
        return f'<table:table-cell table:style-name="date" office:value-type="date" office:date-value="{value}"/>'
    if isinstance(value, time):
        return f'<table:table-cell table:style-name="time" office:value-type="time" office:time-value="{value:PT%HH%MM%SS}"/>'
    return f'<table:table-cell office:value-type="float" office:value="{value}"/>'
