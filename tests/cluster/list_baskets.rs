//! Paper lists with several products in a visit: each visit is one sale, and no line counts twice.

use std::{fs, path::PathBuf, time::Duration};

use anyhow::{Context as _, ensure};
use jiff::civil::Date;
use quorate_client::{Context, ListLine, NationalId, PaperSale, SaleLine, SaleRequest, SignedSlip};
use quorate_harness::{
    cli::Cli,
    cluster::{Cluster, ClusterOptions},
    shelves::drained,
    with_cluster,
};
use serde_json::{Value, json};

use crate::{
    PROGRAM,
    checks::{Fields as _, Text as _, verify_at_rest},
    commands::{Commands as _, under_program},
    setup::{local, yesterday},
};

const ZONE: &str = "Asia/Seoul";

/// The windows roll, so that the test does not depend on the day on which it runs.
const FOOD: &str = "\
id: food
time_zone: Asia/Seoul
id_schemes: [{name: HEAD, shapes: ['A9{4}']}]
unit: kg
decimals: 3
products:
  - {id: rice, name: Rice}
  - {id: oil, name: Oil}
  - {id: sugar, name: Sugar}
  - {id: tea, name: Tea}
  - {id: salt, name: Salt}
  - {id: milk, name: Milk}
  - {id: flour, name: Flour}
exceptions: [{ground: flood, lifts_limits: false}]
rules:
  - id: a
    from: 2020-01-01T00:00
    largest_sale: 40
    allow: [{amount: 100, per: {days: 7}}, {sales: 1, per: {days: 7}}]
";

const BASKET: [&str; 3] = ["rice,10", "oil,2.5", "sugar,3"];
const AS_ONE_SALE: &str = "oil=2.5 rice=10 sugar=3";

#[test]
fn a_visit_on_a_list_is_one_sale_and_counts_once() {
    with_cluster(ClusterOptions::new(PROGRAM), async |cluster| {
        let shop = Shop::open(cluster).await?;
        a_basket_is_recorded_once(&shop)?;
        a_basket_is_corrected(&shop)?;
        a_visit_waits_until_it_can_be_one_sale(&shop)?;
        ensure_no_offence(cluster, &shop).await?;
        a_visit_is_compared_with_an_online_sale(&shop)?;
        a_visit_may_need_several_sales(&shop)?;
        lines_of_an_earlier_release_stay_duplicates(cluster, &shop).await?;
        a_late_visit_is_not_taken_for_new(&shop)?;
        verify_at_rest(cluster).await
    });
}

fn a_basket_is_recorded_once(shop: &Shop) -> anyhow::Result<()> {
    let mut rows = shop.rows("09:00", "A1000", &BASKET);
    rows.insert(1, shop.rows("09:00", "A1001", &["rice,1"]).remove(0));
    let tried = shop.upload(0, "--dry-run", &rows)?;
    tried.has(json!({"lines/2/basket": ["oil", "rice", "sugar"]}))?;
    shop.ensure_sales("A1000", &[])?;
    let first = shop.upload(0, "", &rows)?;
    ensure_outcomes(&first, &["ACCEPTED"; 4])?;
    for index in 0..rows.len() {
        let (line, slip) = (&tried["lines"][index], &first["slips"][index]);
        ensure!(line["request_id"] == slip["request_id"], "{tried} {first}");
    }
    for (is_elsewhere, options) in [(false, ""), (true, ""), (true, "--yes-for 2,3,4,5")] {
        rows.rotate_left(1);
        if is_elsewhere {
            shop.forget_uploads();
        }
        ensure_outcomes(&shop.upload(0, options, &rows)?, &["DUPLICATE"; 4])?;
    }
    // A shop with one file for each product.
    shop.forget_uploads();
    let oil = shop.rows("09:00", "A1000", &BASKET[1..2]);
    let part = shop.upload(0, "--yes-for 2", &oil)?;
    ensure_outcomes(&part, &["DUPLICATE"])?;
    ensure!(part["notes"].to_string().contains("still counts"), "{part}");
    shop.ensure_sales("A1000", &[AS_ONE_SALE])?;
    shop.ensure_sales("A1001", &["rice=1"])
}

fn a_basket_is_corrected(shop: &Shop) -> anyhow::Result<()> {
    let corrections: [(&[&str], &str); 3] = [
        (&["rice,10", "oil,2", "sugar,3"], "oil=2 rice=10 sugar=3"),
        (&["rice,10", "sugar,3"], "rice=10 sugar=3"),
        (
            &["rice,10", "oil,2.5", "sugar,3", "tea,1"],
            "oil=2.5 rice=10 sugar=3 tea=1",
        ),
    ];
    for (index, is_elsewhere) in (0..3).flat_map(|it| [(it, false), (it, true)]) {
        let (corrected, expected) = corrections[index];
        let holder = &format!("A20{index}{}", u8::from(is_elsewhere));
        let upload = |code, options, goods: &[&str]| {
            if is_elsewhere {
                shop.forget_uploads();
            }
            shop.upload(code, options, &shop.rows("10:00", holder, goods))
        };
        shop.forget_uploads();
        let first = upload(0, "", &BASKET)?;
        if index == 0 {
            let held = upload(2, "", corrected)?;
            ensure_outcomes(&held, &["DUPLICATE"; 2])?;
            held.has(json!({"bad_lines/0/line": 3}))?;
            shop.ensure_sales(holder, &[AS_ONE_SALE])?;
        }
        let sale = first["slips"][0]["request_id"].as_str().context("no id")?;
        shop.cli.ok(&format!("void {holder} --sale {sale}"))?;
        let tried = upload(0, "--dry-run", &BASKET)?;
        tried.has(json!({"lines/2/is_undone": true}))?;
        ensure_outcomes(&upload(0, "", &BASKET)?, &["UNDONE"; 3])?;
        shop.ensure_sales(holder, &[])?;
        if index == 0 && !is_elsewhere {
            // The unchanged lines must wait for the corrected one.
            let held = upload(2, "", corrected)?;
            ensure_outcomes(&held, &[])?;
            ensure!(held["bad_lines"].to_string().contains(sale), "{held}");
            held.says("--yes-for 3")?;
        }
        upload(0, "--yes-for 2", corrected)?;
        upload(0, "", corrected)?;
        shop.ensure_sales(holder, &[expected])?;
    }
    Ok(())
}

fn a_visit_waits_until_it_can_be_one_sale(shop: &Shop) -> anyhow::Result<()> {
    for (goods, words) in [
        (
            ["rice,10", "oil,2.5", "sugar,some"],
            "line 4 is not uploaded",
        ),
        (["rice,4", "oil,2.5", "rice,6"], "add them up"),
        (["rice,10,flood", "oil,2.5", "sugar,3"], "different grounds"),
    ] {
        for options in ["--dry-run", "--skip-bad-rows"] {
            let held = shop.upload(2, options, &shop.rows("11:00", "A3000", &goods))?;
            ensure!(held["bad_lines"][0].to_string().contains(words), "{held}");
        }
        shop.ensure_sales("A3000", &[])?;
    }
    shop.upload(0, "", &shop.rows("11:00", "A3000", &BASKET))?;
    shop.ensure_sales("A3000", &[AS_ONE_SALE])
}

async fn ensure_no_offence(cluster: &Cluster, shop: &Shop) -> anyhow::Result<()> {
    drained(cluster).await?;
    for report in ["irregular", "over-quota"] {
        let rows = shop
            .cli
            .ok(&format!("admin report {report} --program food"))?;
        ensure!(rows == json!([]), "{report}: {rows}");
    }
    Ok(())
}

fn a_visit_is_compared_with_an_online_sale(shop: &Shop) -> anyhow::Result<()> {
    shop.cli.ok("sell A4000 --line rice=10 --line oil=2.5")?;
    let sold = shop.cli.ok("history A4000")?["purchases"][0]["sold_at"].take();
    let at = local(&sold, "%Y-%m-%d,%H:%M")?;
    let rows = BASKET.map(|it| format!("{at},A4000,{it},"));
    ensure_outcomes(&shop.upload(2, "", &rows[..2])?, &[])?;
    for _ in 0..2 {
        shop.upload(2, "", &rows)?.has(json!({"slips/0/line": 4}))?;
        shop.ensure_sales("A4000", &["rice=10 oil=2.5", "sugar=3"])?;
    }
    // Confirming a line that was typed twice must not release the sale that was made online.
    let twice = shop.rows("08:00", "A4001", &["rice,1", "rice,1"]);
    let with_others = [&rows[..], &twice].concat();
    shop.upload(2, "--yes-for 5", &with_others)?;
    shop.ensure_sales("A4001", &["rice=1", "rice=1"])?;
    shop.ensure_sales("A4000", &["rice=10 oil=2.5", "sugar=3"])?;
    shop.upload(0, "--yes-for 2", &rows)?;
    shop.ensure_sales("A4000", &["oil=2.5 rice=10", "rice=10 oil=2.5", "sugar=3"])
}

fn a_visit_may_need_several_sales(shop: &Shop) -> anyhow::Result<()> {
    let seven =
        ["rice", "oil", "sugar", "tea", "salt", "milk", "flour"].map(|it| format!("{it},1"));
    let cases: [(&str, &[&str], &str); 4] = [
        ("A5000", &seven.each_ref().map(String::as_str), ""),
        ("A5001", &["rice,30", "oil,30"], ""),
        ("A5002", &["rice,4", "oil,2", "rice,6"], "--yes-for 2"),
        ("A5003", &["rice,4", "oil,2", "rice,4"], "--yes-for 2"),
    ];
    for (holder, goods, options) in cases {
        let mut rows = shop.rows("12:00", holder, goods);
        let first = shop.upload(0, options, &rows)?;
        first["notes"].says("several sales")?;
        shop.forget_uploads();
        rows.reverse();
        let again = shop.upload(0, options, &rows)?;
        ensure_outcomes(&again, &vec!["DUPLICATE"; goods.len()])?;
        let sales = shop.sales(holder)?;
        let lines = sales.join(" ").split(' ').count();
        ensure!(sales.len() == 2 && lines == goods.len(), "{sales:?}");
    }

    // A line is added to a recorded basket, and so is an earlier visit of the same day.
    let mut rows = shop.rows("13:00", "A5004", &BASKET[..2]);
    shop.upload(0, "", &rows)?;
    rows.extend(shop.rows("13:00", "A5004", &BASKET[2..]));
    rows.extend(shop.rows("08:00", "A5004", &["tea,1", "salt,1"]));
    shop.upload(0, "", &rows)?;
    shop.forget_uploads();
    ensure_outcomes(&shop.upload(0, "", &rows)?, &["DUPLICATE"; 5])?;
    shop.ensure_sales("A5004", &["oil=2.5 rice=10", "salt=1 tea=1", "sugar=3"])
}

/// Up to 1.1.0, each line was a sale with the line's request id.
async fn lines_of_an_earlier_release_stay_duplicates(
    cluster: &Cluster,
    shop: &Shop,
) -> anyhow::Result<()> {
    let recorded: [&[&str]; 3] = [
        &["oil=2.5 sugar=3", "rice=10"],
        &["oil=2.5", "rice=10", "sugar=3"],
        &["oil=2.5", "rice=10", "sugar=3"],
    ];
    let ways = [
        (false, ""),
        (false, "--yes-for 2"),
        (true, ""),
        (true, "--yes-for 2"),
    ];
    for (way, (is_elsewhere, options)) in ways.into_iter().enumerate() {
        for (count, expected) in (1..).zip(recorded) {
            let holder = &format!("A60{way}{count}");
            let noted = upload_line_by_line(cluster, shop, holder, &BASKET[..count]).await?;
            fs::write(&shop.uploaded_lines, noted.to_string())?;
            if is_elsewhere {
                shop.forget_uploads();
            }
            let rows = shop.rows("14:00", holder, &BASKET);
            let report = shop.upload(0, options, &rows)?;
            for index in 0..count {
                let slip = &report["slips"][index];
                ensure!(slip["outcome"] == "SLIP_OUTCOME_DUPLICATE", "{report}");
                ensure!(slip["request_id"] == noted[index]["request_id"], "{report}");
            }
            shop.ensure_sales(holder, expected)?;
        }
    }
    Ok(())
}

/// The ledger no longer lists the sales of its day, but would record it once an operator accepts late slips.
fn a_late_visit_is_not_taken_for_new(shop: &Shop) -> anyhow::Result<()> {
    let day = shop.day.checked_sub(jiff::Span::new().days(37))?;
    let rows = BASKET.map(|it| format!("{day},09:00,A7000,{it},"));
    let held = shop.upload(2, "", &rows)?;
    ensure_outcomes(&held, &[])?;
    ensure!(held["bad_lines"].to_string().contains("too old"), "{held}");
    ensure_outcomes(&shop.upload(3, "--yes-for 2", &rows)?, &["REJECTED"; 3])
}

/// Records lines of 14:00 as 1.1.0 does, and returns what it notes of them.
async fn upload_line_by_line(
    cluster: &Cluster,
    shop: &Shop,
    holder: &str,
    goods: &[&str],
) -> anyhow::Result<Value> {
    let (terminal, limit) = (cluster.terminal(0)?, Duration::from_secs(30));
    terminal.log_in(limit).await?;
    let list_key = terminal.paper_list_key().context("no key")?;
    let sealing_key = terminal.sealing_key().context("no key")?;
    let sold_at = shop.day.at(14, 0, 0, 0).in_tz(ZONE)?.timestamp();
    let (sold_at_ms, mut noted) = (sold_at.as_millisecond(), Vec::new());
    for text in goods {
        let (product, quantity) = text.split_once(',').context("no quantity")?;
        let exact = SaleLine::parse(product, quantity).context("no line")?;
        let line = ListLine {
            site: terminal.site(),
            program: "food".parse()?,
            product: exact.product.filter(|_| product != "rice"),
            sold_at_ms,
            number: holder,
            quantity: exact.quantity.whole_up(),
            proxy_ground: None,
        };
        let request_id = list_key.extended_line_request_id(&line, exact.quantity, None, 1);
        let sale = PaperSale {
            request_id,
            sequence: 0,
            sold_at_ms,
            answered_at_ms: None,
            sale: SaleRequest::new(NationalId::new("HEAD", holder), line.program, line.quantity),
        };
        let (by, env) = (terminal.identity(), &cluster.env);
        let slip = SignedSlip::write_lines(&sale, &[exact], None, by, &sealing_key, env)?;
        terminal.hand_in(&[slip], limit, |_, _| {}).await?;
        noted.push(json!({
            "request_id": request_id.to_string(),
            "sold_at_ms": sold_at_ms,
            "quantity": line.quantity,
        }));
    }
    Ok(noted.into())
}

fn ensure_outcomes(report: &Value, expected: &[&str]) -> anyhow::Result<()> {
    let slips = report["slips"].as_array().context("no slips")?.iter();
    let outcomes = slips.filter_map(|it| match it["undone_at"] {
        Value::Null => it["outcome"].as_str()?.strip_prefix("SLIP_OUTCOME_"),
        _ => Some("UNDONE"),
    });
    ensure!(
        outcomes.eq(expected.iter().copied()),
        "not {expected:?}: {report}"
    );
    Ok(())
}

/// A terminal that sells food.
struct Shop {
    cli: Cli,
    list: PathBuf,
    uploaded_lines: PathBuf,
    /// Of the lists: yesterday.
    day: Date,
}

impl Shop {
    async fn open(cluster: &Cluster) -> anyhow::Result<Self> {
        let cli = under_program(cluster, "food", FOOD, "--accept=shut-out").await?;
        let journal = Context::read(cluster.path("food.toml"))?.journal()?;
        Ok(Self {
            cli,
            list: cluster.path("list.csv"),
            uploaded_lines: journal.with_file_name("uploaded-lines.json"),
            day: yesterday(cluster)?,
        })
    }

    /// `goods` are of the form `product,quantity`, and may go on with an exception.
    fn rows(&self, time: &str, holder: &str, goods: &[&str]) -> Vec<String> {
        let row = |goods: &&str| {
            let has_exception = goods.split(',').count() != 2;
            let end = if has_exception { "" } else { "," };
            format!("{},{time},{holder},{goods}{end}", self.day)
        };
        goods.iter().map(row).collect()
    }

    fn upload(&self, code: i32, options: &str, rows: &[String]) -> anyhow::Result<Value> {
        let text = format!(
            "date,time,id,product,quantity,exception\n{}\n",
            rows.join("\n")
        );
        fs::write(&self.list, text)?;
        let line = format!("terminal upload {options} {}", self.list.display());
        self.cli.exits(code, &line)
    }

    /// The next upload is like one from another terminal of the site.
    fn forget_uploads(&self) {
        drop(fs::remove_file(&self.uploaded_lines));
    }

    /// The sales to a holder that count, sorted.
    fn sales(&self, holder: &str) -> anyhow::Result<Vec<String>> {
        let history = self.cli.ok(&format!("history {holder}"))?;
        let purchases = history["purchases"].as_array().into_iter().flatten();
        let as_text = |sale: &Value| {
            let lines = sale["lines"].as_array().into_iter().flatten();
            let lines = lines.map(|it| format!("{}={}", it["product"], it["quantity"]));
            lines.collect::<Vec<_>>().join(" ").replace('"', "")
        };
        let counted = purchases.filter(|it| it["voided_at"].is_null());
        let mut sales: Vec<_> = counted.map(as_text).collect();
        sales.sort();
        Ok(sales)
    }

    fn ensure_sales(&self, holder: &str, expected: &[&str]) -> anyhow::Result<()> {
        let sales = self.sales(holder)?;
        ensure!(
            sales == expected,
            "{holder} has {sales:?}, not {expected:?}"
        );
        Ok(())
    }
}
