//! The times, places, people and requests that the history of a fixture and its questions share.

use std::fmt;

use jiff::Timestamp;
use quorate_harness::citizens;

pub(crate) const CLUSTER_ID: &str = "released";
pub(crate) const SHARDS: u32 = 2;
pub(crate) const PROGRAM: &str = "mask";

/// The day of most sales and of all questions, a Wednesday.
pub(crate) const DAY: &str = "2020-06-03";

pub(crate) const PHARMACY_SITE: &str = "11000001";
pub(crate) const CLOSED_SITE: &str = "11000002";
pub(crate) const POST_SITE: &str = "12000001";
pub(crate) const MART_SITE: &str = "13000001";
/// Has enrolment codes, and no till yet.
pub(crate) const NEW_SITE: &str = "11000003";

// Terminals.
pub(crate) const PHARMACY: &str = quorate_released::browser::TERMINAL;
/// At the pharmacy; revoked.
pub(crate) const STOLEN: &str = "stolen";
/// Has the only session that a post office may have.
pub(crate) const POST: &str = "post";
pub(crate) const SECOND_POST: &str = "second-post";
/// At the pharmacy.
pub(crate) const PYTHON: &str = quorate_released::python::TERMINAL;
/// At the pharmacy; its journal has corrections that the ledger has acknowledged.
pub(crate) const PUMP: &str = "pump";
/// At a suspended site.
pub(crate) const MART: &str = "mart";

pub(crate) const BACKUPS: &str = "$DIR/backups --key $DIR/secrets/backup-key";
pub(crate) const ARCHIVE: &str = "$DIR/archive --key $DIR/secrets/backup-key";

/// The customer and the car of `src/point_of_sale.py`.
pub(crate) const PYTHON_CUSTOMER: &str = "8505041300001";
pub(crate) const PYTHON_PLATE: &str = "ZZB0001";

/// The cars of `tests/clients/web/released/scene.mjs`.
pub(crate) const TILL_PLATES: [&str; 3] = ["ZZB0002", "ZZB0003", "ZZB0004"];

/// Uploads more sales to [`Person::Frequent`] than a citizen's record holds.
pub(crate) const UPLOAD_LIST: &str = "terminal upload $DIR/terminals/list.csv --program water";

/// Uploads the line that says what [`Vehicle::OnList`] has taken.
pub(crate) const UPLOAD_PUMPED: &str = "terminal upload $DIR/terminals/pumped.csv --program fuel";

/// Exit codes.
pub(crate) const OK: i32 = 0;
pub(crate) const REFUSED: i32 = 2;
pub(crate) const DENIED: i32 = 3;

/// A time of [`DAY`] in Seoul, such as "10:30".
pub(crate) fn at(time: &str) -> Timestamp {
    on(DAY, time)
}

/// A time in Seoul.
pub(crate) fn on(date: &str, time: &str) -> Timestamp {
    let text = format!("{date}T{time}+09:00");
    text.parse().expect("a date and a time")
}

/// A customer, named by what happens to them. Displays as a synthetic ID.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Person {
    /// Bought in March and again in June, when the first sale was dropped.
    Returning,
    /// Bought under the previous pepper, and has not been seen since.
    Unseen,
    /// Bought under both peppers.
    Copied,
    /// Has used the ration, and was denied.
    Served,
    Voided,
    Corrected,
    Represented,
    Frequent,
    OnPaper,
    OverQuota,
    /// Has a large slip that an operator has not reviewed yet.
    Unconfirmed,
    Confirmed,
    Rejected,
    /// Has a slip that waits in the journal.
    Waiting,
    /// Has a waiting slip for a sale that was recorded online.
    Unanswered,
    /// Has a waiting slip whose time was corrected.
    Misdated,
    /// Has a slip that the ledger has refused for now.
    Refused,
    /// Bought just before the crash.
    Late,
    /// Their sale was voided just before the crash.
    LateVoided,
    New,
    /// A void has arrived before their sale.
    Overtaken,
    /// Bought while the clocks were two days ahead, and again after they were set back.
    Redated,
    /// Bought water under another program than `water`.
    AtTheWell,
    /// Has a void that the journal keeps, in case the cluster loses it.
    Undone,
}

impl Person {
    pub(crate) const ALL: [Self; 24] = [
        Self::Returning,
        Self::Unseen,
        Self::Copied,
        Self::Served,
        Self::Voided,
        Self::Corrected,
        Self::Represented,
        Self::Frequent,
        Self::OnPaper,
        Self::OverQuota,
        Self::Unconfirmed,
        Self::Confirmed,
        Self::Rejected,
        Self::Waiting,
        Self::Unanswered,
        Self::Misdated,
        Self::Refused,
        Self::Late,
        Self::LateVoided,
        Self::New,
        Self::Overtaken,
        Self::Redated,
        Self::AtTheWell,
        Self::Undone,
    ];

    /// The id of this person's request with this number.
    pub(crate) fn request(self, number: u8) -> String {
        request(self as u8 + 1, number)
    }

    /// `sell`, as the request with this number.
    pub(crate) fn buys(self, units: u32, number: u8) -> String {
        let request = self.request(number);
        format!("sell {self} --qty {units} --request-id {request}")
    }

    /// The same on a slip, whatever the terminal knows.
    pub(crate) fn buys_on_paper(self, units: u32, number: u8) -> String {
        format!(
            "terminal {} --on-paper --override-stored-rule",
            self.buys(units, number)
        )
    }

    /// Names the sale of the first request, for the commands that undo or review it.
    pub(crate) fn first_sale(self) -> String {
        format!("{self} --sale {}", self.request(1))
    }

    /// Voids that sale, as the second request.
    pub(crate) fn voids(self) -> String {
        let (sale, request) = (self.first_sale(), self.request(2));
        format!("void {sale} --request-id {request}")
    }

    /// The same by an operator.
    pub(crate) fn correction(self) -> String {
        let (sale, request) = (self.first_sale(), self.request(2));
        format!("admin correct {sale} --reason mistake --case 17 --request-id {request}")
    }

    /// `confirm` or `reject` of that sale.
    pub(crate) fn review(self, decision: &str) -> String {
        let sale = self.first_sale();
        format!("admin large-sale {decision} {sale} --reason asked --case 18")
    }
}

impl fmt::Display for Person {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&citizens::number(*self as u64))
    }
}

/// A command that changes stock, as the request with this number.
pub(crate) fn stock(change: &str, number: u8) -> String {
    format!("stock {change} --request-id {}", request(0, number))
}

/// What the release has issued.
#[derive(Debug)]
pub(crate) struct Issued {
    pub(crate) used_voucher: String,
    pub(crate) unused_voucher: String,
    /// Both are those of [`Vehicle::WithNewCard`].
    pub(crate) blocked_card: String,
    pub(crate) card: String,
    /// Both are cards of [`Household::Registered`].
    pub(crate) lost_at_portal: String,
    pub(crate) from_portal: String,
}

/// A holder of the program `fuel`, named by what happens to it. Displays as a plate, with the program.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Vehicle {
    /// Has taken less than was granted.
    Settled,
    /// Has a grant that was never settled.
    Granted,
    /// A van for three, which has bought both products at once.
    WithBasket,
    WithNewCard,
    /// Has a settled slip that waits in the journal.
    WithSlip,
    /// Has used the ration, and was given a grant.
    Helped,
    /// Is on hold.
    Held,
    /// Has a first day that is still to come.
    Upcoming,
    /// A van since the last import, which can be undone.
    Reclassified,
    /// Has a reference for the feed.
    InFeed,
    /// Has an online sale that is still open in the journal.
    AtThePump,
    /// Has a settlement that the journal keeps, in case the cluster loses it.
    Pumped,
    /// Has a sale that a line of a paper list has settled.
    OnList,
    /// Has a slip that is less far beyond the ration since another sale was settled.
    Relieved,
    /// Was changed by two imports, of which only the first is undone.
    Reimported,
}

impl Vehicle {
    pub(crate) const ALL: [Self; 15] = [
        Self::Settled,
        Self::Granted,
        Self::WithBasket,
        Self::WithNewCard,
        Self::WithSlip,
        Self::Helped,
        Self::Held,
        Self::Upcoming,
        Self::Reclassified,
        Self::InFeed,
        Self::AtThePump,
        Self::Pumped,
        Self::OnList,
        Self::Relieved,
        Self::Reimported,
    ];

    pub(crate) fn plate(self) -> String {
        format!("ZZA{:04}", self as u8)
    }

    /// `sell` with these options, as the request with this number.
    pub(crate) fn buys(self, what: &str, number: u8) -> String {
        format!("sell {self} {what} --request-id {}", self.request(number))
    }

    /// Settles the sale of the first request, as the second.
    pub(crate) fn settles(self, litres: &str) -> String {
        let (sale, request) = (self.request(1), self.request(2));
        format!("settle {self} --sale {sale} --qty {litres} --request-id {request}")
    }

    pub(crate) fn request(self, number: u8) -> String {
        request(0x80 + self as u8, number)
    }
}

impl fmt::Display for Vehicle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} --program fuel", self.plate())
    }
}

/// Sells a litre to the holder of a card, as the request of [`Vehicle::WithNewCard`] with this number.
pub(crate) fn with_card(card: &str, number: u8) -> String {
    let request = Vehicle::WithNewCard.request(number);
    format!("sell {card} --program fuel --qty 1 --request-id {request}")
}

pub(crate) const BASKET: &str = "--line petrol=10.5 --line diesel=40.25";
pub(crate) const IMPORT_REGISTER: &str =
    "admin register import $DIR/terminals/vehicles.csv --program fuel --dated 2020-06-01";
pub(crate) const IMPORT_LATER: &str =
    "admin register import $DIR/terminals/later.csv --program fuel --dated 2020-06-03";
/// How that file is read.
pub(crate) const DIALECT: &str = "$DIR/terminals/dialect.toml";
pub(crate) const IMPORT_VANS: &str =
    "admin register import $DIR/terminals/vans.csv --program fuel --dated 2020-06-02";
/// Ignores a column of that file.
pub(crate) const VANS_DIALECT: &str = "$DIR/terminals/vans.toml";

/// Prints the events that follow the stored cursor.
pub(crate) const RESUME_FEED: &str = "admin feed --cursor $DIR/terminals/feed.cursor";

/// Gives [`Vehicle::Helped`] five more litres, as the request with this number.
pub(crate) fn grant(number: u8) -> String {
    let (holder, request) = (Vehicle::Helped, Vehicle::Helped.request(number));
    format!("admin grant {holder} --line petrol=5 --reason theft --case 19 --request-id {request}")
}

/// A holder of the program `rice`, named by what happens to it. Displays as the number of its book, with the program.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Household {
    /// Must buy at the post office, and has a slip from elsewhere.
    Tied,
    /// Has a next permit, with a larger ration and an own site.
    Growing,
    /// Has registered at a portal, and replaced its card there.
    Registered,
}

impl Household {
    pub(crate) const ALL: [Self; 3] = [Self::Tied, Self::Growing, Self::Registered];

    pub(crate) fn book(self) -> String {
        format!("1000000{}", self as u8)
    }

    /// `sell`, as the request with this number.
    pub(crate) fn buys(self, kilograms: u32, number: u8) -> String {
        self.shows(&self.book(), kilograms, number)
    }

    /// The same with a card, or another text in place of the ID.
    pub(crate) fn shows(self, text: &str, kilograms: u32, number: u8) -> String {
        let request = request(0xc0 + self as u8, number);
        format!("sell {text} --program rice --qty {kilograms} --request-id {request}")
    }
}

impl fmt::Display for Household {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} --program rice", self.book())
    }
}

pub(crate) const IMPORT_HOUSEHOLDS: &str =
    "admin register import $DIR/terminals/households.csv --program rice --dated 2020-06-02";

/// The terminal at the pharmacy that reads vouchers.
pub(crate) const VOUCHER_DESK: &str = "voucher-desk";

/// Sells the ration of a voucher, as the request with this number.
pub(crate) fn redeem(voucher: &str, number: u8) -> String {
    let request = request(u8::MAX, number);
    format!("sell {voucher} --program relief --request-id {request}")
}

fn request(subject: u8, number: u8) -> String {
    format!("5e1ea5ed-0000-4000-8000-00000000{subject:02x}{number:02x}")
}
