//! `quorate admin verify`: compares all replicas, and the counts with the records.

mod quantities;

use std::path::PathBuf;

use clap::Args;
use data_encoding::HEXLOWER;
use quorate_archive::verification::{ProgressFile, to_the_end};
use quorate_common::{
    context::CliContext,
    exit::{Exit, Failure},
    ui::{
        output::{Painter, Style, counted, counted_as, enum_word, facts, table, thousands},
        show,
    },
};
use quorate_proto::admin::{
    Health, RegisterTotals, StockDifference, StockVerification, VerifyResponse,
};

pub(super) use quantities::Quantities;

use super::majority;

#[derive(Args, Debug)]
pub(crate) struct VerifyArgs {
    /// Save the progress in this file, and continue from it if it exists. It is removed when the verification is complete
    #[arg(long, value_name = "FILE")]
    progress_file: Option<PathBuf>,

    /// List every site whose stock differs, not only the first 100
    #[arg(long)]
    all_differences: bool,
}

pub(crate) async fn run(args: VerifyArgs, context: &CliContext) -> Result<Exit, Failure> {
    let file = args.progress_file.map(ProgressFile::new);
    let found = to_the_end(&context.operator()?, context, file.as_ref()).await?;
    let mut verification = found.result;
    if !found.more_differences.is_empty() {
        match verification.stock.as_mut().filter(|_| args.all_differences) {
            Some(stock) => stock.differences.extend(found.more_differences),
            None => context
                .output
                .print_progress("not every difference is listed: use --all-differences"),
        }
    }
    let quantities = Quantities::read(context).await;
    context.output.print_message(&verification, |painter| {
        render(&verification, &quantities, painter)
    })?;
    if let Some(file) = file {
        file.remove()?;
    }
    if verification.health() == Health::Unknown
        && let Some(advice) = majority::current_advice(context).await
    {
        context.output.print_progress(&advice);
    }
    Ok(exit(verification.health()))
}

/// An incomplete comparison is neither a difference nor a success.
const fn exit(health: Health) -> Exit {
    match health {
        Health::Ok => Exit::Ok,
        Health::Bad => Exit::Difference,
        Health::Unknown | Health::Unspecified => Exit::Unavailable,
    }
}

fn render(verification: &VerifyResponse, quantities: &Quantities, painter: Painter) -> String {
    let headline = match verification.health() {
        Health::Ok => painter.paint(
            Style::Good,
            "SAME: all replicas agree, and all sums, and the stock of every site",
        ),
        Health::Bad if !verification.detail.is_empty() => {
            painter.paint(Style::Bad, &format!("DIFFERENT: {}", verification.detail))
        }
        Health::Bad => painter.paint(Style::Bad, "DIFFERENT: see below"),
        Health::Unknown | Health::Unspecified => {
            painter.paint(Style::Warning, "UNKNOWN: the comparison is incomplete")
        }
    };
    let rows = verification.shards.iter().map(|shard| {
        let mut details = vec![shard.detail.clone()];
        details.extend(
            shard
                .replicas
                .iter()
                .filter(|replica| replica.health() != Health::Ok)
                .map(|replica| format!("node {}: {}", replica.node_id, replica.detail)),
        );
        details.retain(|detail| !detail.is_empty());
        let digest = shard
            .replicas
            .iter()
            .find(|replica| replica.health() == Health::Ok)
            .map_or_else(|| "-".to_owned(), |replica| short_digest(&replica.digest));
        let answered = shard
            .replicas
            .iter()
            .filter(|replica| replica.health() != Health::Unknown)
            .count();
        [
            shard.shard.to_string(),
            enum_word(shard.health().as_str_name(), "HEALTH_"),
            shard.log_index.to_string(),
            format!("{answered} of {}", shard.replicas.len()),
            digest,
            thousands(shard.totals.as_ref().map_or(0, |totals| totals.grants)),
            thousands(shard.totals.as_ref().map_or(0, |totals| totals.citizens)),
            details.join("; "),
        ]
    });
    let head = [
        "shard", "health", "at entry", "replicas", "digest", "grants", "citizens", "",
    ];
    let shards = table(head, &[0, 2, 5, 6], rows);
    let mut text = format!("{headline}\n{}", totals(verification, quantities));
    if let Some(note) = quantities.note() {
        text.push_str(&format!("\n{}", painter.paint(Style::Faint, note)));
    }
    text.push_str(&format!("\n\n{shards}"));
    if let Some(stock) = &verification.stock
        && !stock.differences.is_empty()
    {
        text.push_str(&format!(
            "\n\n{}",
            differences(&stock.differences, quantities)
        ));
        text.push_str("\nIf a repair has lost these sales, accept the differences with `quorate admin stock accept`.");
    }
    text
}

/// The first six bytes in hexadecimal.
fn short_digest(digest: &[u8]) -> String {
    HEXLOWER.encode(&digest[..digest.len().min(6)])
}

/// Sites whose stock differs from the records.
pub(super) fn differences(differences: &[StockDifference], quantities: &Quantities) -> String {
    let rows = differences.iter().map(|difference| {
        let quantity = |steps| quantities.of_product(&difference.product, steps);
        let more = |steps: i64| match steps {
            1.. => format!("+{}", quantity(steps)),
            _ => quantity(steps),
        };
        [
            difference.site_code.clone(),
            difference.product.clone(),
            quantity(difference.on_hand),
            // A count may already have covered the difference.
            if difference.is_adjusted {
                "-".to_owned()
            } else {
                quantity(difference.expected)
            },
            more(difference.sold),
            more(difference.voided),
        ]
    });
    let head = ["site", "product", "on hand", "expected", "sold", "undone"];
    let note = "SOLD and UNDONE: what the site has counted, less what the holders' records have";
    format!("{}\n{note}", table(head, &[2, 3, 4, 5], rows))
}

/// The result of comparing the stock.
fn stock_text(stock: &StockVerification) -> String {
    match stock.health() {
        Health::Ok => format!(
            "{} with the records",
            counted_as(
                stock.compared,
                "site and product agrees",
                "sites and products agree"
            )
        ),
        health => {
            let health = enum_word(health.as_str_name(), "HEALTH_");
            format!("{health}: {}", stock.detail)
        }
    }
}

fn totals(verification: &VerifyResponse, quantities: &Quantities) -> String {
    let totals = verification.totals.clone().unwrap_or_default();
    let stock = verification.stock.clone().unwrap_or_default();
    let denials = match show::denials_in_words(&totals.denials) {
        none if none.is_empty() => "0".to_owned(),
        denials => denials,
    };
    let registers = totals.registers.iter();
    let registers = registers.map(|register| ("register", register_text(register)));
    let steps = [
        totals.units_granted + totals.units_on_slips,
        totals.units_in_records,
    ];
    let counts = [
        ("stock", stock_text(&stock)),
        (
            "sales",
            counted_twice([totals.grants + totals.slips, totals.grants_in_records].map(thousands)),
        ),
        ("units", counted_twice(steps.map(|it| quantities.sum(it)))),
        (
            "slips",
            format!(
                "{} ({}), {} beyond the ration",
                thousands(totals.slips),
                quantities.sum(totals.units_on_slips),
                thousands(totals.slips_over_quota)
            ),
        ),
        (
            "undone",
            format!(
                "{} ({})",
                thousands(totals.voids),
                quantities.sum(totals.units_voided)
            ),
        ),
        ("denials", denials),
        ("citizens", thousands(totals.citizens)),
        ("sites", thousands(totals.sites)),
        ("outbox rows", thousands(totals.outbox_rows)),
        ("over limit", thousands(totals.records_over_limit)),
    ];
    facts(counts.into_iter().chain(registers))
}

fn register_text(register: &RegisterTotals) -> String {
    let text = format!("{}: {}", register.program, counted(register.rows, "row"));
    if register.previous_rows == 0 {
        return text;
    }
    format!(
        "{text}; {} not copied from the previous pepper, {} of them with blocked cards",
        thousands(register.previous_rows.saturating_sub(register.copied_rows)),
        thousands(
            register
                .previous_blocks
                .saturating_sub(register.copied_blocks)
        )
    )
}

/// The count of decisions, and the count of records.
fn counted_twice([decided, in_records]: [String; 2]) -> String {
    format!("{decided} granted or on slips, and {in_records} in the records")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use quorate_proto::admin::{DenialCount, StockDifference, Totals};

    use super::*;

    #[test]
    fn only_a_known_difference_is_a_difference() {
        assert_eq!(exit(Health::Ok), Exit::Ok);
        assert_eq!(exit(Health::Bad), Exit::Difference);
        assert_eq!(exit(Health::Unknown), Exit::Unavailable);
    }

    #[test]
    fn stock_that_differs_is_shown_site_by_site() {
        let mut stock = StockVerification {
            health: Health::Ok.into(),
            compared: 25_439,
            ..StockVerification::default()
        };
        assert_eq!(
            stock_text(&stock),
            "25,439 sites and products agree with the records"
        );
        stock.health = Health::Bad.into();
        stock.detail = "1 of 25439 sites and products differ".to_owned();
        stock.differences.push(StockDifference {
            site_code: "P-1".to_owned(),
            product: "mask".to_owned(),
            on_hand: -7,
            expected: 245,
            sold: 252,
            offset: Some(Default::default()),
            ..StockDifference::default()
        });
        assert!(stock_text(&stock).contains("1 of 25439"));
        let shown = differences(&stock.differences, &Quantities::default());
        for word in ["P-1", "mask", "-7", "245", "+252"] {
            assert!(shown.contains(word), "{word} is missing:\n{shown}");
        }
        stock.differences[0].is_adjusted = true;
        let after_count = differences(&stock.differences, &Quantities::default());
        assert!(!after_count.contains("245"), "{after_count}");
    }

    #[test]
    fn quantities_have_the_unit_of_their_products_and_denials_are_in_words() {
        let program = |product: &str, unit: &str| {
            let text = format!(
                "id: {product}\ntime_zone: UTC\nid_schemes: [KR-RRN]\nunit: {unit}\ndecimals: 3\nproducts: [{{id: {product}, name: A}}]\n\
                 rules: [{{id: a, from: 2020-01-01T00:00, largest_sale: 20, allow: [{{amount: 15, per: week}}]}}]"
            );
            quorate_policy::parse(Path::new("p.yaml"), &text).unwrap()
        };
        let verification = VerifyResponse {
            totals: Some(Totals {
                units_granted: 4_797_000,
                units_in_records: 4_797_000,
                units_voided: 2_050,
                denials: vec![DenialCount {
                    reason: "DENIAL_REASON_ID_SCHEME_NOT_ACCEPTED".to_owned(),
                    count: 3,
                }],
                ..Totals::default()
            }),
            stock: Some(StockVerification {
                differences: vec![StockDifference {
                    product: "petrol".to_owned(),
                    on_hand: -1_500,
                    sold: 250,
                    offset: Some(Default::default()),
                    ..StockDifference::default()
                }],
                ..StockVerification::default()
            }),
            ..VerifyResponse::default()
        };
        let shown = |programs| render(&verification, &Quantities::of(programs), Painter::default());

        let fuel = shown(vec![program("petrol", "L"), program("diesel", "L")]);
        for words in [
            "4,797 L granted",
            "(2.05 L)",
            "-1.5 ",
            "+0.25 ",
            "3 without a valid card",
        ] {
            assert!(fuel.contains(words), "{words} is missing:\n{fuel}");
        }
        assert!(!fuel.contains("steps"), "{fuel}");
        let mixed = shown(vec![program("petrol", "L"), program("rice", "kg")]);
        for words in [
            "4,797,000 smallest steps granted",
            "2.5 kg count as 25",
            "-1.5 ",
        ] {
            assert!(mixed.contains(words), "{words} is missing:\n{mixed}");
        }
    }
}
