//! What each column holds, and what people call it. A column's English name means the same in every kind of table.
//!
//! The words in other languages are model-translated.

/// What the cells of a column are, as far as the dialect depends on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The dialect does not change it.
    Text,
    /// A holder's ID, or the code of a site.
    Id,
    /// The day of something that has happened, perhaps with its time.
    PastDay,
    FirstDay,
    LastDay,
    Time,
    /// A small whole number.
    Count,
    /// A number that may have decimals and a unit.
    Amount,
    /// A latitude or a longitude. It has no thousands, so its mark says one thing only.
    Degrees,
    /// One of the program's classes, products or grounds.
    Choice,
    /// The measure of a quantity.
    Unit,
}

/// A column.
pub(super) struct Entry {
    name: &'static str,
    pub(super) kind: Kind,
    /// Languages and headers that name it for certain, separated by `|`. The usual header is the first.
    translations: &'static [(&'static str, &'static str)],
    /// Separated by spaces: parts of headers that may mean this column.
    pub(super) hints: &'static str,
    /// Whether its cells are too ordinary to point to it without one of the hints.
    pub(super) needs_hint: bool,
}

/// Parts of the headers of dates that do not limit a ration.
pub(super) const OTHER_DATES: &str = "birth born dob nacimiento geburt naissance lahir 생년 जन्म ميلاد created updated modified \
    regist issue export import inspect review appointment visit service purchase refill payment billing deliver check test verif audit \
    approv appli enrol join since start from begin effective next seen login print manufactur";

/// Words for units, and the units as programs write them.
pub(super) const UNITS: [(&str, &str); 9] = [
    (
        "l",
        "litre|litres|liter|liters|litro|litros|ltr|ltrs|lt|lts|ℓ",
    ),
    (
        "kg",
        "kilo|kilos|kgs|kilogram|kilograms|kilogramm|kilogramo|kilogramos",
    ),
    ("g", "gr|gm|gram|grams|gramos|gramm"),
    ("ml", "millilitre|millilitres|milliliter|mililitros"),
    ("gal", "gallon|gallons|gals|gls|usgal|galon|galones|gln"),
    ("lb", "lbs|pound|pounds|libra|libras"),
    ("oz", "ounce|ounces|onzas"),
    ("mg", "milligram|milligrams"),
    ("tonne", "tonnes|tonelada|toneladas"),
];

impl Kind {
    pub(super) const fn is_day(self) -> bool {
        matches!(self, Self::PastDay | Self::FirstDay | Self::LastDay)
    }
}

impl Entry {
    /// That of the column with this English name.
    pub(super) fn of(name: &str) -> &'static Self {
        ENTRIES.iter().find(|it| it.name == name).unwrap_or(&TEXT)
    }

    /// Its headers in all languages.
    pub(super) fn headers(&self) -> impl Iterator<Item = &'static str> {
        self.translations
            .iter()
            .flat_map(|(_, headers)| headers.split('|'))
    }

    /// Its usual header in a language.
    pub(super) fn header_in(&self, language: &str) -> Option<&'static str> {
        let (_, headers) = self.translations.iter().find(|(it, _)| *it == language)?;
        headers.split('|').next()
    }
}

const TEXT: Entry = Entry {
    name: "",
    kind: Kind::Text,
    translations: &[],
    hints: "",
    needs_hint: true,
};

#[rustfmt::skip]
static ENTRIES: &[Entry] = &[
    Entry {
        name: "id",
        kind: Kind::Id,
        translations: &[
            ("es", "documento|número de documento|identificación|cédula|dni|placa|matrícula"), ("de", "ausweisnummer|kennzeichen"),
            ("fr", "identifiant"), ("ar", "رقم الهوية|الهوية"), ("hi", "पहचान संख्या|आईडी"), ("ms", "no. pengenalan|no. kad pengenalan"),
            ("si", "හැඳුනුම් අංකය"), ("ta", "அடையாள எண்"), ("zh", "身分證字號"), ("ko", "주민등록번호|차량번호"),
        ],
        ..TEXT
    },
    Entry {
        name: "class",
        kind: Kind::Choice,
        translations: &[
            ("es", "clase|categoría"), ("de", "klasse|kategorie"), ("fr", "classe|catégorie"), ("ar", "الفئة"), ("hi", "श्रेणी"),
            ("ms", "kelas|kategori"), ("si", "කාණ්ඩය"), ("ta", "பிரிவு"), ("zh", "類別"), ("ko", "분류"),
        ],
        needs_hint: false,
        ..TEXT
    },
    Entry {
        name: "members",
        kind: Kind::Count,
        translations: &[
            ("es", "miembros|integrantes"), ("de", "mitglieder|haushaltsgröße"), ("fr", "membres"), ("ar", "عدد الأفراد"),
            ("hi", "सदस्य"), ("ms", "bilangan ahli"), ("si", "සාමාජිකයන්"), ("ta", "உறுப்பினர்கள்"), ("zh", "人數"), ("ko", "가구원수"),
        ],
        ..TEXT
    },
    Entry {
        name: "first_day",
        kind: Kind::FirstDay,
        translations: &[
            ("es", "desde|válido desde"), ("de", "gültig ab"), ("fr", "valable du"), ("ar", "تاريخ البدء"), ("hi", "आरंभ तिथि"),
            ("ms", "tarikh mula"), ("si", "ආරම්භක දිනය"), ("ta", "தொடக்க தேதி"), ("zh", "生效日"), ("ko", "시작일"),
        ],
        hints: "from start begin since effective wef inicio beginn debut 시작",
        ..TEXT
    },
    Entry {
        name: "until",
        kind: Kind::LastDay,
        translations: &[
            ("es", "hasta|válido hasta|vencimiento|fecha de vencimiento"), ("de", "gültig bis"), ("fr", "valable jusqu'au"),
            ("ar", "تاريخ الانتهاء"), ("hi", "समाप्ति तिथि"), ("ms", "tarikh tamat"), ("si", "අවසන් දිනය"), ("ta", "காலாவதி தேதி"),
            ("zh", "到期日"), ("ko", "만료일"),
        ],
        hints: "expir exp until till upto thru through to end ends enddate validto validity lastday deadline venc vence vencim caduc vigencia \
            hasta fin baja bis ende enddatum ablauf validade tamat luput 만료 종료 유효 到期 انتهاء نهاية انقضا समाप्ति วันหมดอายุ окончан действ",
        needs_hint: false,
    },
    Entry {
        name: "then",
        kind: Kind::Choice,
        translations: &[
            ("es", "después|clase siguiente"), ("de", "danach"), ("fr", "ensuite"), ("ar", "الفئة التالية"), ("hi", "अगली श्रेणी"),
            ("ms", "kelas seterusnya"), ("si", "ඊළඟ කාණ්ඩය"), ("ta", "அடுத்த பிரிவு"), ("zh", "之後類別"), ("ko", "다음 분류"),
        ],
        hints: "next then after later becomes luego siguiente",
        ..TEXT
    },
    Entry {
        name: "date",
        kind: Kind::PastDay,
        translations: &[
            ("es", "fecha|fecha de venta|fecha y hora"), ("de", "datum"), ("ar", "التاريخ"), ("hi", "दिनांक|तारीख"), ("ms", "tarikh"),
            ("si", "දිනය"), ("ta", "தேதி"), ("zh", "日期"),
        ],
        ..TEXT
    },
    Entry {
        name: "time",
        kind: Kind::Time,
        translations: &[
            ("es", "hora"), ("de", "uhrzeit|zeit"), ("fr", "heure"), ("ar", "الوقت"), ("hi", "समय"), ("ms", "masa"), ("si", "වේලාව"),
            ("ta", "நேரம்"), ("zh", "時間"),
        ],
        needs_hint: false,
        ..TEXT
    },
    Entry {
        name: "quantity",
        kind: Kind::Amount,
        translations: &[
            ("es", "cantidad"), ("de", "menge"), ("fr", "quantité"), ("ar", "الكمية"), ("hi", "मात्रा"), ("ms", "kuantiti"),
            ("si", "ප්‍රමාණය"), ("ta", "அளவு"), ("zh", "數量"),
        ],
        ..TEXT
    },
    Entry {
        name: "unit",
        kind: Kind::Unit,
        hints: "unit units unitofmeasure medida",
        needs_hint: false,
        ..TEXT
    },
    Entry {
        name: "product",
        kind: Kind::Choice,
        translations: &[
            ("es", "producto"), ("de", "produkt"), ("fr", "produit"), ("ar", "المنتج"), ("hi", "उत्पाद|वस्तु"), ("ms", "produk"),
            ("si", "නිෂ්පාදනය"), ("ta", "பொருள்"), ("zh", "品項"),
        ],
        hints: "item items article articulo artikel commodity goods fuel combustible",
        needs_hint: false,
    },
    Entry {
        name: "proxy_reason",
        kind: Kind::Choice,
        translations: &[("es", "motivo de representación"), ("de", "vertretungsgrund")],
        needs_hint: false,
        ..TEXT
    },
    Entry {
        name: "exception",
        kind: Kind::Choice,
        translations: &[
            ("es", "excepción"), ("de", "ausnahme"), ("ar", "الاستثناء"), ("hi", "अपवाद"), ("ms", "pengecualian"), ("si", "ව්‍යතිරේකය"),
            ("ta", "விதிவிலக்கு"), ("zh", "例外"), ("ko", "예외"),
        ],
        needs_hint: false,
        ..TEXT
    },
    Entry {
        name: "code",
        kind: Kind::Id,
        translations: &[
            ("es", "código"), ("de", "kennung"), ("ar", "الرمز"), ("hi", "कोड"), ("ms", "kod"), ("si", "කේතය"), ("ta", "குறியீடு"),
            ("zh", "代碼"),
        ],
        ..TEXT
    },
    Entry {
        name: "name",
        translations: &[
            ("es", "nombre"), ("de", "bezeichnung"), ("fr", "nom"), ("ar", "الاسم"), ("hi", "नाम"), ("ms", "nama"), ("si", "නම"),
            ("ta", "பெயர்"), ("zh", "名稱"),
        ],
        ..TEXT
    },
    Entry {
        name: "own_site",
        hints: "site sitecode siteid sitename shop shopcode shopid shopno shopname store outlet station dealer retailer pharmacy \
            depot branch bakery fps fpscode fpsid tienda bodega estacion farmacia sitio laden geschaft filiale magasin boutique kedai \
            판매처 약국 매장 商店 متجر مخبز منفذ दुकान",
        ..TEXT
    },
    Entry {
        name: "addr",
        translations: &[
            ("es", "dirección|domicilio"), ("de", "adresse|anschrift"), ("fr", "adresse"), ("ar", "العنوان"), ("hi", "पता"),
            ("ms", "alamat"), ("si", "ලිපිනය"), ("ta", "முகவரி"), ("zh", "地址"),
        ],
        ..TEXT
    },
    Entry {
        name: "type",
        translations: &[
            ("es", "tipo"), ("de", "typ|art"), ("ar", "النوع"), ("hi", "प्रकार"), ("ms", "jenis"), ("si", "වර්ගය"), ("ta", "வகை"),
            ("zh", "類型"),
        ],
        ..TEXT
    },
    Entry {
        name: "region",
        translations: &[
            ("ar", "المنطقة"), ("hi", "क्षेत्र"), ("ms", "wilayah"), ("si", "කලාපය"), ("ta", "மண்டலம்"), ("zh", "地區"),
        ],
        ..TEXT
    },
    Entry {
        name: "latitude",
        kind: Kind::Degrees,
        translations: &[
            ("es", "latitud"), ("de", "breitengrad|breite"), ("ar", "خط العرض"), ("hi", "अक्षांश"), ("ms", "latitud"), ("si", "අක්ෂාංශය"),
            ("ta", "அட்சரேகை"), ("zh", "緯度"),
        ],
        hints: "latitud lat y",
        ..TEXT
    },
    Entry {
        name: "longitude",
        kind: Kind::Degrees,
        translations: &[
            ("es", "longitud"), ("de", "längengrad|länge"), ("ar", "خط الطول"), ("hi", "देशांतर"), ("ms", "longitud"), ("si", "දේශාංශය"),
            ("ta", "தீர்க்கரேகை"), ("zh", "經度"),
        ],
        hints: "longitud lon lng long x",
        ..TEXT
    },
    Entry {
        name: "tills",
        kind: Kind::Count,
        translations: &[("es", "cajas"), ("de", "kassen"), ("fr", "caisses")],
        hints: "counters checkouts terminals numberoftills tillcount",
        ..TEXT
    },
    Entry {
        name: "till",
        kind: Kind::Count,
        translations: &[("es", "caja"), ("de", "kasse"), ("fr", "caisse")],
        hints: "tillno tillnumber tillid counterno terminalno terminalid",
        ..TEXT
    },
];
