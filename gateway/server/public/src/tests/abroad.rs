//! Programs with sites outside Korea, through the API, the search and the page.

use std::sync::Arc;

use quorate_gateway_http::{answer::Answer, headers};
use quorate_gateway_view::sites::Scale;
use quorate_proto::{
    ids::{ClassId, GroundId, ProgramId},
    program::{
        Allowance, Digits, Exception, Limit, Names, Period, Product, Program, ProgramDraft,
        Rotation, RotationDates, RotationDigit, Rule, StockLevels, sample,
    },
    quantity::Decimals,
    site::{Region, SiteState},
};
use serde_json::{Value, json};

use super::{apply, assert_has, at, change_at, json, product, site, stock, text};
use crate::{app::App, legacy, page, search, v1};

/// Address, region, name, coordinates, and grams of rice.
type Shop = (&'static str, &'static str, &'static str, (f64, f64), u64);

#[rustfmt::skip]
const SITES: [Shop; 10] = [
    ("Av. Ejemplo (km 3), Jesús María", "Lima", "Bodega El Sol", (-12.0745, -77.0462), 12_750),
    ("Jr. Muestra 5, 15072 Jesus Maria, Lima, Perú", "Lima", "Bodega Luna", (-12.077, -77.049), 999),
    ("Calle Prueba 9, Miraflores", "Lima", "Minimarket Ñandú", (-12.121, -77.03), 600_000),
    ("Calle Prueba 12, Miraflores", "Arequipa", "Bodega Luna", (-16.39, -71.52), 50_000),
    ("Plaza 1", "Arequipa", "Sample Filling Station", (-16.0, -72.0), 50_000),
    ("Av. 28 de Julio 7", "Cusco", "Post Office Mart", (-13.52, -71.97), 50_000),
    ("大安區範例路100號", "臺北市", "範例藥局", (25.033, 121.543), 50_000),
    ("١٢ شارع المثال، مَدِينَة نَصْر", "القاهرة", "مخبز الأمل", (30.05, 31.33), 50_000),
    ("3 شارع النموذج، الزمالك", "القاهرة", "بقالة النور", (30.06, 31.22), 50_000),
    ("5th Avenue 1, Colombo 03", "", "Corner Shop", (6.9, 79.85), 50_000),
];

/// 10 March 2020, an even date.
pub(crate) fn now_ms() -> i64 {
    at("2020-03-10T21:31:00")
}

/// Rice and wheat for families, and anything for soup kitchens, in Spanish, Arabic, English and Chinese.
pub(crate) fn program() -> Program {
    let [family, kitchen] = ["family", "kitchen"].map(|id| ClassId::parse(id).unwrap());
    let quarter = Period::Months {
        months: 3,
        from: jiff::civil::date(2020, 1, 1),
    };
    let allow = vec![
        Limit {
            classes: vec![family],
            products: vec![product("rice"), product("wheat")],
            ..Limit::new(
                Allowance::AmountPerMember("2.5".parse().unwrap()),
                Period::MONTH,
            )
        },
        Limit {
            classes: vec![kitchen],
            ..Limit::new(Allowance::Amount("105".parse().unwrap()), quarter)
        },
        Limit::new(Allowance::Sales(2), Period::WEEK),
    ];
    let rotation = Rotation {
        digit: RotationDigit::Id,
        days: [Digits::ALL; 7],
        holidays_open: false,
        dates: Some(RotationDates::OddEven),
    };
    let rule = Rule {
        rotation: Some(rotation),
        ..sample::allowing("r1", at("2020-03-01T00:00:00"), allow)
    };
    let table = |names: &[(&str, &str)]| {
        names
            .iter()
            .map(|(id, name)| ((*id).to_owned(), (*name).to_owned()))
            .collect()
    };
    let names = |tag: &str, rice| Names {
        language: tag.to_owned(),
        products: table(&[("rice", rice)]),
        ..Names::default()
    };
    let spanish = Names {
        program: "Canasta <básica>".to_owned(),
        products: table(&[("rice", "Arroz"), ("wheat", "Trigo")]),
        classes: table(&[("family", "Familia"), ("kitchen", "Comedor")]),
        site_types: table(&[("01", "Bodega de barrio")]),
        grounds: table(&[("no-fingerprint", "Sin huella")]),
        ..names("es", "Arroz")
    };
    let arabic = Names {
        units: table(&[("kg", "كغ")]),
        ..names("ar", "أرز")
    };
    let levels = Some(StockLevels {
        few: 1,
        some: 10,
        plenty: 500,
    });
    let draft = ProgramDraft {
        id: ProgramId::parse("food").unwrap(),
        unit: Some("kg".to_owned()),
        decimals: Decimals::new(3),
        products: vec![
            Product {
                levels,
                ..Product::new(product("rice"), "Rice")
            },
            Product::new(product("wheat"), "Wheat"),
            Product {
                unit: Some("L".to_owned()),
                weight: "2".parse().ok(),
                ..Product::new(product("oil"), "Oil")
            },
        ],
        classes: vec![family, kitchen],
        exceptions: vec![Exception {
            ground: GroundId::parse("no-fingerprint").unwrap(),
            lifts_limits: false,
        }],
        languages: vec![spanish, arabic, names("en", "Rice"), names("zh-TW", "米")],
        icon: Some("🍚".to_owned()),
        ..sample::draft(vec![rule])
    };
    Program::new(draft).unwrap()
}

fn sites(sold: u64) -> Vec<SiteState> {
    let sites = SITES
        .iter()
        .enumerate()
        .map(|(code, (address, region, name, place, grams))| {
            let mut site = site(&code.to_string(), address, Some(*place), None);
            site.profile.name = (*name).to_owned();
            site.profile.region = Region::new(region).unwrap();
            let held = if code == 0 { 250 } else { 0 };
            let mut rice = stock(*grams, held);
            rice.sold = sold;
            site.products = vec![(product("rice"), rice)];
            site
        });
    sites.collect()
}

/// The stock arrives before its program.
fn app() -> Arc<App> {
    let app = super::app(sites(0));
    change_at(&app, now_ms(), []);
    assert_eq!(
        first_site(&app)["products"],
        json!([]),
        "steps are not shown as units"
    );
    apply(&app, 2, program());
    app
}

fn first_site(app: &App) -> Value {
    json(v1::site::answer(app, "0", None, &headers(&[])).unwrap())
}

fn list(app: &App, query: &str) -> Answer {
    v1::sites::answer(app, Some(query), &headers(&[])).unwrap_or_else(Answer::from)
}

fn page(app: &App, query: &str, language: &str) -> Answer {
    let headers = headers(&[("accept-language", language)]);
    page::answer(app, "/", Some(query), &headers).unwrap()
}

#[test]
fn every_format_has_the_rounded_quantity_and_its_unit() {
    let app = app();
    let event = v1::rows::to_json(&app.snapshot.index().sites[0], &app.snapshot.shown());
    let event: Value = serde_json::from_str(&event).unwrap();
    for row in [
        &first_site(&app),
        &first_site(&app)["products"][0],
        &json(list(&app, ""))["sites"][0],
        &json(list(&app, "format=geojson"))["features"][0]["properties"],
        &event,
    ] {
        let fields = [
            "available",
            "held",
            "decimal_available",
            "decimal_held",
            "unit",
            "level",
        ];
        assert_eq!(
            json!(fields.map(|it| &row[it])),
            json!([10, 0, "10", "0", "kg", "some"])
        );
    }
    let csv = text(list(&app, "format=csv"));
    assert_has(
        &csv,
        &[
            "distance_m,decimal_available,decimal_held,unit\r\n",
            ",rice,some,10,0,",
            ",10,0,kg\r\n",
        ],
    );
    let old = json(legacy::answer(
        &app,
        &format!("{}/sales/json", legacy::BASE),
        None,
    ));
    assert_eq!(
        json!([0, 1, 2].map(|at| &old["sales"][at]["remain_stat"])),
        json!(["some", "empty", "plenty"])
    );
}

#[test]
fn new_levels_take_effect_and_are_published() {
    let app = app();
    let tag = || list(&app, "").headers["etag"].clone();
    let before = tag();
    app.snapshot.listing.take_changes().unwrap();
    let mut draft = program().to_draft();
    draft.products[0].levels = Some(StockLevels {
        few: 1,
        some: 13,
        plenty: 500,
    });
    apply(&app, 3, Program::new(draft).unwrap());
    assert_eq!(first_site(&app)["level"], "few");
    assert_ne!(tag(), before);
    // All sites but the empty one and the one with plenty showed the old bound of `some`.
    let changes = app.snapshot.listing.take_changes().unwrap();
    assert_eq!(changes.len(), SITES.len() - 2);
}

#[test]
fn a_site_is_sold_out_below_the_lowest_level_of_its_product() {
    let (app, program) = (app(), program());
    let sold_out = |at: usize| {
        app.snapshot.index().sites[at]
            .state()
            .is_sold_out(|id| Some(Scale::of(&program, id)))
    };
    assert_eq!([0, 1].map(sold_out), [Some(false), Some(true)]);
}

#[test]
fn no_answer_changes_with_a_sale_of_a_fraction() {
    let app = app();
    let published = || {
        let tags = [list(&app, ""), page(&app, "q=jesus+maria", "es")]
            .map(|it| it.headers["etag"].clone());
        (
            tags,
            text(list(&app, "format=csv")),
            first_site(&app)["products"].clone(),
        )
    };
    let before = published();
    assert!(
        !format!("{:?}", (&before.1, &before.2)).contains("12.5"),
        "{before:?}"
    );
    app.snapshot.listing.take_changes().unwrap();
    change_at(&app, now_ms(), sites(500));
    assert!(app.snapshot.listing.take_changes().unwrap().is_empty());
    assert_eq!(published(), before);
}

#[test]
fn today_lists_the_limits_and_has_the_largest_in_the_old_fields() {
    let app = app();
    let ration = |query| json(v1::today::answer(&app, Some(query)).unwrap())["ration"].clone();
    let rice = ration("");
    assert_eq!(
        rice["day_of"],
        json!({"digit": "id", "digits": [0, 2, 4, 6, 8], "odd_even": true})
    );
    assert_eq!(
        (&rice["limit"], &rice["period"]),
        (&json!(105), &json!({"until": {"last": "2020-03-31"}}))
    );
    assert_eq!(ration("product=oil")["limit"], 52, "a litre counts twice");
    assert_eq!(
        rice["limits"][0],
        json!({
            "amount": "2.5", "unit": "kg", "per_member": true, "sales": null, "classes": ["family"],
            "products": ["rice", "wheat"], "days": null, "months": 1, "rolling": false,
            "first_day": "2020-03-01", "last_day": "2020-03-31",
        })
    );
    assert_eq!(rice["limits"][2]["sales"], 2);
}

#[test]
fn programs_have_units_classes_and_names() {
    let program = &json(v1::programs::answer(&app(), None).unwrap())["programs"][0];
    let levels = json!({"few": 1, "some": 10, "plenty": 500});
    assert_eq!(
        program["products"][0],
        json!({"id": "rice", "name": "Rice", "unit": "kg", "decimals": 3, "weight": "1", "levels": levels})
    );
    assert_eq!(program["classes"], json!(["family", "kitchen"]));
    assert_eq!(program["names"][1]["units"]["kg"], "كغ");
}

#[test]
#[rustfmt::skip]
fn plain_words_are_found_in_names_addresses_and_regions() {
    let app = app();
    let found = |query: &str| search::find(&app.snapshot.index(), &[], query);
    let cases: [(&str, &[&str]); 10] = [
        ("Jesús María, Lima", &["Jesús María", "jesus maria", "JESUSMARIA", "jesus"]),
        ("Bodega El Sol, Jesús María, Lima", &["Bodega El Sol", "el sol", "sol lima"]),
        ("Miraflores, Lima", &["miraflores lima"]),
        ("Minimarket Ñandú, Miraflores, Lima", &["nandu"]),
        ("Sample Filling Station, Arequipa, Arequipa", &["filling station"]),
        ("Post Office Mart, Cusco", &["post office"]),
        ("臺北市", &["台北市", "台北"]),
        ("مَدِينَة نَصْر, القاهرة", &["مدينة نصر", "مَدينه نصر"]),
        ("مخبز الأمل, مَدِينَة نَصْر, القاهرة", &["مخبز الامل", "الأَمَل"]),
        ("5th avenue, Colombo 03", &["5th avenue"]),
    ];
    for (name, queries) in cases {
        for query in queries.iter().chain([&name]) {
            assert_eq!(found(query).chosen.map(|it| it.name).as_deref(), Some(name), "{query}");
        }
    }
    for query in ["miraflores", "Lima", "arequipa", "القاهره", "Bodega Luna"] {
        let choices = found(query).alternatives;
        assert_eq!(choices.len(), 2, "{query}: {choices:?}");
        for name in choices {
            assert_eq!(found(&name).chosen.map(|it| it.name), Some(name));
        }
    }
    for query in ["Atlantis", "12", "،", &"ن".repeat(120)] {
        assert_eq!(found(query), search::Found::default(), "{query}");
    }
    assert_eq!(json(list(&app, "address=prueba+lima"))["total"], 1);
    assert_has(&text(list(&app, "q=miraflores")), &["Miraflores, Arequipa; Miraflores, Lima"]);
}

#[test]
fn the_page_speaks_the_browsers_language_with_the_programs_names() {
    let app = app();
    let near = "q=jesus+maria";
    assert_has(
        &text(page(&app, near, "fr")),
        &[
            "<html lang=\"es\">",
            "🍚</span>",
            "Arroz</b> <small>Canasta &#60;básica&#62;</small>",
            "<b>1 lugar</b>",
            "<b>10</b> <small>kg</small>",
            "Bodega de barrio",
            " m</b> · <bdi>Av. Ejemplo (km 3), Jesús María</bdi>",
            ">Trigo</a>",
            "P. ej., Jesús María",
            "class=\"distance\"",
        ],
    );
    assert_has(
        &text(page(&app, near, "ar-EG,en;q=0.5")),
        &["<html lang=\"ar\" dir=\"rtl\">", "أرز", "<small>كغ</small>"],
    );
    assert_has(
        &text(page(&app, near, "zh-TW")),
        &["<html lang=\"en\">", "米", "In stock at"],
    );
    assert_has(&text(page(&app, "q=nada", "en")), &["such as Jesús María."]);
    assert_has(
        &text(page(&app, "", "en")),
        &[">Arequipa</a>", ">臺北市</a>"],
    );
}

#[test]
fn a_program_in_lima_has_a_spanish_page_with_or_without_an_icon() {
    for icon in [None, Some("⛽")] {
        let draft = ProgramDraft {
            time_zone: "America/Lima".to_owned(),
            icon: icon.map(str::to_owned),
            ..sample::draft(vec![sample::rule("r1", at("2020-03-01T00:00:00"), 2)])
        };
        let program = Program::new(draft).unwrap();
        assert_eq!(program.is_extended(), icon.is_some());
        let app = super::app(sites(0));
        apply(&app, 2, program);

        let spanish = page(&app, "q=jesus+maria", "es-PE");
        assert_eq!(spanish.headers["vary"], "Accept-Language");
        let symbol = icon.unwrap_or("📍");
        assert_has(
            &text(spanish),
            &["<html lang=\"es\">", "P. ej., Jesús María", symbol],
        );
        assert_has(&text(page(&app, "", "fr")), &["<html lang=\"en\">"]);
        assert_has(&text(page(&app, "lang=ko", "es")), &["<html lang=\"ko\">"]);
    }
}

#[test]
fn caches_keep_languages_apart() {
    let app = app();
    let (spanish, arabic) = (page(&app, "", "es"), page(&app, "", "ar"));
    assert_ne!(spanish.headers["etag"], arabic.headers["etag"]);
    assert_eq!(spanish.headers["vary"], "Accept-Language");
    assert_eq!(
        page(&app, "lang=fr", "es").headers["vary"],
        "Accept-Language"
    );
    let asked = page(&app, "lang=es", "ar");
    assert!(!asked.headers.contains_key("vary"));
    assert_has(
        &text(asked),
        &["<html lang=\"es\">", "name=\"lang\" value=\"es\""],
    );

    let korean = page(&super::app(Vec::new()), "lang=es", "en");
    assert!(!korean.headers.contains_key("vary"));
    assert_has(
        &text(korean),
        &["<html lang=\"ko\">", "동네, 역, 약국 이름"],
    );
}
