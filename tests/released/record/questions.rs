//! What the release is asked about its fixture, and the exit code that each answer must have.

use quorate_released::scene::{FEED_READER, OPERATOR, PUBLIC, Setup};

use crate::cast::{Household::*, Person::*, Vehicle::*, *};

/// The customers of `tests/clients/web/released/scene.mjs`, but for the one who buys during the test.
const TILL_CUSTOMERS: std::ops::RangeInclusive<u32> = 1..=8;

const HTTP_OK: i32 = 200;
const HTTP_NOT_FOUND: i32 = 404;

/// A way to open the fixture.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Case {
    /// The disks after a clean stop.
    Stopped,
    /// The disks after all processes were killed.
    Crashed,
    /// A new cluster, filled from the backup.
    Restored,
    /// The disks after a clean stop, once a browser has used the storage of the till.
    Till,
    /// The disks after a clean stop, and the journal of the Python package.
    Python,
    /// A new cluster, filled from the base and the log of the archive.
    Replayed,
}

/// A command, and what its answer shows.
pub(crate) struct Question {
    pub(crate) shows: &'static str,
    pub(crate) by: &'static str,
    pub(crate) code: i32,
    pub(crate) command: String,
}

impl Case {
    pub(crate) const ALL: [Self; 6] = [
        Self::Till,
        Self::Python,
        Self::Replayed,
        Self::Stopped,
        Self::Crashed,
        Self::Restored,
    ];

    /// Of its transcript.
    pub(crate) fn file(self) -> String {
        format!("{self:?}.jsonl").to_lowercase()
    }

    pub(crate) fn setup(self) -> Setup {
        let (cluster_id, shards, archives): (_, _, &[&str]) = match self {
            Self::Stopped | Self::Python => (CLUSTER_ID, SHARDS, &["terminals", "stopped"]),
            Self::Crashed => (CLUSTER_ID, SHARDS, &["terminals", "crashed"]),
            Self::Restored => ("restored", 5, &["terminals", "backup"]),
            Self::Replayed => ("replayed", 1, &["terminals", "archive"]),
            Self::Till => (CLUSTER_ID, SHARDS, &["terminals", "stopped", "till"]),
        };
        Setup {
            cluster_id: cluster_id.to_owned(),
            shards,
            program: PROGRAM.to_owned(),
            archives: archives.iter().map(|it| format!("{it}.tar.gz")).collect(),
            is_new: cluster_id != CLUSTER_ID,
            opens_at: at("10:30"),
        }
    }

    pub(crate) fn questions(self, issued: &Issued) -> Vec<Question> {
        let mut list = List::default();
        match self {
            Self::Stopped => {
                list.cluster();
                list.contents(issued);
            }
            Self::Crashed => {
                list.cluster();
                list.last_sales();
                list.contents(issued);
            }
            Self::Restored => {
                list.restore();
                list.contents(issued);
            }
            Self::Till => list.till(),
            Self::Python => list.python(),
            Self::Replayed => list.replay(issued),
        }
        list.sums("everything adds up afterwards");
        list.questions
    }
}

#[derive(Default)]
struct List {
    questions: Vec<Question>,
    /// Of the next questions.
    shows: &'static str,
}

impl List {
    fn ask(&mut self, by: &'static str, code: i32, command: impl Into<String>) {
        self.questions.push(Question {
            shows: self.shows,
            by,
            code,
            command: command.into(),
        });
    }

    /// What is on disks, and not in a backup.
    fn cluster(&mut self) {
        self.shows = "the audit log is whole";
        self.ask(OPERATOR, OK, "admin audit verify");
        self.ask(OPERATOR, OK, "admin audit list");
        self.shows = "operations and proposed changes are kept";
        self.ask(OPERATOR, OK, "admin operations list");
        self.ask(OPERATOR, OK, "admin program changes");
        self.shows = "the placement goal and the permission of a portal are kept";
        self.ask(OPERATOR, OK, "admin placement");
        self.ask(OPERATOR, OK, "admin portal list");
        self.shows = "a session keeps its place";
        self.ask(SECOND_POST, REFUSED, "stock show");
        self.shows = "a reader of the feed goes on at its cursor";
        self.ask(FEED_READER, OK, RESUME_FEED);
    }

    fn last_sales(&mut self) {
        self.shows = "what was only in the logs is there";
        self.ask(PHARMACY, DENIED, Late.buys(1, 3));
        self.ask(POST, OK, Late.buys(1, 1));
        self.ask(PHARMACY, OK, Late.buys(1, 2));
        self.ask(PHARMACY, OK, LateVoided.voids());
        self.ask(POST, OK, stock("receive 7", 8));
    }

    fn restore(&mut self) {
        self.shows = "the backup is read and restored";
        self.ask(OPERATOR, OK, format!("admin backup list {BACKUPS}"));
        self.ask(OPERATOR, OK, format!("admin backup verify {BACKUPS}"));
        let restore = format!("restore {BACKUPS} --config $DIR/{OPERATOR}.toml");
        self.ask(OPERATOR, OK, restore);
        self.shows = "the audit log is whole";
        self.ask(OPERATOR, OK, "admin audit verify");
        self.ask(OPERATOR, OK, "admin audit list");
    }

    fn replay(&mut self, issued: &Issued) {
        self.shows = "the log of the archive is replayed on its base";
        self.ask(
            OPERATOR,
            OK,
            format!("restore {ARCHIVE} --config $DIR/{OPERATOR}.toml"),
        );
        self.ask(OPERATOR, OK, "admin audit verify");
        self.settings();
        self.ledger();
        self.fuel(issued);
        self.register();
        self.covered_import();
        self.help_desk();
        self.households(issued);
    }

    fn contents(&mut self, issued: &Issued) {
        self.settings();
        self.ledger();
        self.repeats(issued);
        self.decisions(issued);
        self.slips();
        self.fuel(issued);
        self.register();
        self.covered_import();
        self.help_desk();
        self.households(issued);
        self.open_sale();
        self.pump();
    }

    fn settings(&mut self) {
        self.shows = "programs, peppers and limits are kept";
        for program in [PROGRAM, "relief", "water"] {
            self.ask(OPERATOR, OK, format!("admin program show {program}"));
        }
        self.ask(OPERATOR, OK, "admin program default");
        self.ask(OPERATOR, OK, "admin pepper status");
        self.ask(OPERATOR, OK, "admin sessions limits");
        self.shows = "sites and devices are kept";
        for site in [PHARMACY_SITE, POST_SITE, MART_SITE] {
            self.ask(OPERATOR, OK, format!("admin device list --site {site}"));
            self.ask(PUBLIC, HTTP_OK, format!("/v1/sites/{site}"));
        }
        self.ask(PUBLIC, HTTP_NOT_FOUND, format!("/v1/sites/{CLOSED_SITE}"));
        self.ask(OPERATOR, OK, "admin sites list");
        self.ask(OPERATOR, OK, "admin report tills");
        self.shows = "the feed is kept";
        self.ask(OPERATOR, OK, "admin feed status");
        self.ask(FEED_READER, OK, "admin feed");
        self.ask(FEED_READER, OK, "admin feed --updates");
    }

    fn ledger(&mut self) {
        self.sums("stock, reports and counts are kept");
        self.shows = "the books tell the programs of one product apart, also a removed one";
        for program in ["water", "well", "spring"] {
            let scope = format!("--program {program} --from 2020-06-01 --to {DAY}");
            self.ask(OPERATOR, OK, format!("admin report sites {scope}"));
        }
        self.shows = "every purchase is kept";
        for person in Person::ALL {
            self.ask(OPERATOR, OK, format!("admin history {person}"));
        }
        self.ask(PHARMACY, OK, format!("history {Frequent} --program water"));
        self.ask(PHARMACY, OK, "stock sales");
        self.ask(POST, OK, "stock sales");
    }

    fn repeats(&mut self, issued: &Issued) {
        self.shows = "a repeated request gets its first answer";
        self.ask(PHARMACY, OK, Served.buys(2, 1));
        self.ask(POST, DENIED, Served.buys(1, 2));
        self.ask(PHARMACY, OK, Unseen.buys(2, 1));
        self.ask(PHARMACY, OK, Copied.buys(1, 1));
        self.ask(PHARMACY, OK, Frequent.buys(1, 1) + " --program water");
        self.ask(PHARMACY, OK, Voided.voids());
        self.ask(OPERATOR, OK, Corrected.correction());
        self.ask(VOUCHER_DESK, OK, redeem(&issued.used_voucher, 1));
        self.ask(PHARMACY, OK, stock("receive 80 --product child", 2));
        self.shows = "a sale whose void came first is a conflict";
        self.ask(PHARMACY, REFUSED, Overtaken.buys(1, 1));
        self.ask(PHARMACY, REFUSED, Frequent.buys(1, 3) + " --program water");
        self.shows = "a request id with other content is a conflict";
        self.ask(PHARMACY, REFUSED, Served.buys(1, 1));
        self.ask(PHARMACY, REFUSED, stock("receive 81 --product child", 2));
    }

    fn decisions(&mut self, issued: &Issued) {
        self.shows = "a used ration is still denied";
        for person in [
            Returning,
            Unseen,
            Copied,
            Served,
            Represented,
            OnPaper,
            Confirmed,
            Redated,
        ] {
            self.ask(PHARMACY, DENIED, person.buys(1, 9));
        }
        self.ask(PHARMACY, DENIED, Frequent.buys(9, 8) + " --program water");
        self.ask(VOUCHER_DESK, DENIED, redeem(&issued.used_voucher, 2));
        self.shows = "a ration that is left is granted";
        for person in [New, Voided, Corrected, Rejected] {
            self.ask(PHARMACY, OK, person.buys(2, 9));
        }
        self.ask(VOUCHER_DESK, OK, redeem(&issued.unused_voucher, 3));
        self.shows = "a stored sale can be voided or confirmed";
        self.ask(PHARMACY, OK, Represented.voids());
        self.ask(OPERATOR, OK, Unconfirmed.review("confirm"));
        self.shows = "a revoked key and a suspended site stay locked out";
        self.ask(STOLEN, REFUSED, New.buys(1, 8));
        self.ask(MART, REFUSED, New.buys(1, 7));
        let key = format!("--key $DIR/terminals/{STOLEN}/device.key");
        let enroll = format!("admin device enroll --site {POST_SITE} --device found {key}");
        self.ask(OPERATOR, REFUSED, enroll);
    }

    fn slips(&mut self) {
        let hand_in_file = "terminal hand-in --file $DIR/terminals/slips.json";
        self.shows = "the journal has its settled and its waiting slips";
        self.ask(PHARMACY, OK, "terminal slips");
        self.shows = "waiting slips are recorded once";
        for _ in 0..2 {
            // The slip of an unknown program goes on waiting.
            self.ask(PHARMACY, DENIED, "terminal hand-in");
            self.ask(PHARMACY, OK, hand_in_file);
        }
        for person in [Waiting, Served, Unanswered, Misdated] {
            self.ask(PHARMACY, OK, format!("history {person}"));
        }
        self.ask(PHARMACY, OK, UPLOAD_LIST);
        self.shows = "the journal goes on with its numbers and its sealing key";
        self.ask(PHARMACY, OK, New.buys_on_paper(1, 1));
        self.ask(PHARMACY, DENIED, "terminal hand-in");
    }

    fn fuel(&mut self, issued: &Issued) {
        self.shows = "an extended program is kept, with its register, sales and stock";
        self.ask(OPERATOR, OK, "admin program show fuel");
        self.ask(OPERATOR, OK, format!("{IMPORT_REGISTER} --keep-newer-rows"));
        for vehicle in Vehicle::ALL {
            self.ask(OPERATOR, OK, format!("admin history {vehicle}"));
        }
        self.ask(POST, OK, "stock show --program fuel");
        self.shows = "a repeated request gets its first answer";
        // Its answer says that it was settled, so that a pump is not authorised again.
        self.ask(POST, DENIED, Settled.buys("--qty 40 --or-less", 1));
        self.ask(POST, OK, Settled.settles("12.345"));
        self.ask(POST, DENIED, Settled.buys("--qty 3", 3));
        self.ask(POST, OK, WithBasket.buys(BASKET, 1));
        self.shows = "what was handed over counts, and an open grant counts in full";
        self.ask(POST, OK, Settled.buys("--qty 40 --or-less", 4));
        self.ask(POST, DENIED, Granted.buys("--qty 1", 3));
        self.ask(POST, OK, Granted.settles("7"));
        self.shows = "a blocked card stays blocked, and its replacement is valid";
        self.ask(POST, DENIED, with_card(&issued.blocked_card, 2));
        self.ask(POST, OK, with_card(&issued.card, 3));
    }

    fn register(&mut self) {
        self.shows = "a grant is given once, and can be used";
        self.ask(OPERATOR, OK, grant(2));
        self.ask(POST, OK, Helped.buys("--qty 40 --or-less", 3));
        self.shows = "a hold and a first day still deny";
        self.ask(POST, DENIED, Held.buys("--qty 1", 2));
        self.ask(POST, DENIED, Upcoming.buys("--qty 1", 1));
        self.shows = "imports, their guards and a saved dialect are kept";
        self.ask(OPERATOR, OK, "admin register imports --program fuel");
        self.ask(OPERATOR, OK, "admin register guards");
        let plan = format!("{IMPORT_LATER} --dialect {DIALECT} --dry-run");
        self.ask(OPERATOR, OK, plan);
        self.shows = "the last import can be undone";
        self.ask(OPERATOR, OK, "admin register count --program fuel");
        self.ask(OPERATOR, OK, "admin register undo 3 --program fuel");
        self.ask(OPERATOR, OK, format!("admin register show {Reclassified}"));
        self.shows = "the earlier version of a program is kept";
        self.ask(OPERATOR, OK, "admin program revert fuel --now");
        self.ask(OPERATOR, OK, "admin program changes");
    }

    fn covered_import(&mut self) {
        self.shows = "a saved dialect keeps its ignored column";
        let plan = format!("{IMPORT_VANS} --dialect {VANS_DIALECT} --dry-run");
        self.ask(OPERATOR, OK, plan);
        self.shows = "an undo also takes back the undone import that it has covered";
        self.ask(OPERATOR, OK, format!("admin register show {Reimported}"));
        self.ask(OPERATOR, OK, "admin register undo 5 --program fuel");
        self.ask(OPERATOR, OK, format!("admin register show {Reimported}"));
    }

    fn help_desk(&mut self) {
        self.shows = "the guards of the help desk are kept, and its budget stays used up";
        self.ask(OPERATOR, OK, "admin help-desk guards");
        self.ask(OPERATOR, REFUSED, grant(5));
    }

    fn households(&mut self, issued: &Issued) {
        self.shows = "own sites, next permits and the rows of a portal are kept";
        self.ask(OPERATOR, OK, "admin program show rice");
        for household in Household::ALL {
            self.ask(OPERATOR, OK, format!("admin register show {household}"));
            self.ask(OPERATOR, OK, format!("admin history {household}"));
        }
        self.ask(OPERATOR, OK, format!("{IMPORT_HOUSEHOLDS} --dry-run"));
        self.shows = "a holder must still buy at their own site";
        self.ask(PHARMACY, DENIED, Tied.buys(1, 4));
        self.ask(POST, OK, Tied.buys(1, 5));
        self.shows = "a next permit does not apply yet";
        self.ask(POST, DENIED, Growing.buys(1, 2));
        self.shows = "a card that a portal has replaced stays blocked";
        self.ask(POST, DENIED, Registered.shows(&issued.lost_at_portal, 1, 1));
        self.ask(POST, OK, Registered.shows(&issued.from_portal, 1, 2));
    }

    fn open_sale(&mut self) {
        self.shows = "the journal settles its open sale without the ID";
        let (sale, request) = (AtThePump.request(1), AtThePump.request(2));
        let settle = format!("terminal settle --sale {sale} --qty 4.25 --request-id {request}");
        self.ask(PHARMACY, OK, settle);
        self.ask(OPERATOR, OK, format!("admin history {AtThePump}"));
    }

    fn pump(&mut self) {
        self.shows = "the journal sends its acknowledged settlement and void again";
        self.ask(PUMP, OK, "terminal hand-in --again");
        self.shows = "a line that has settled a sale is recognised";
        self.ask(PUMP, OK, UPLOAD_PUMPED);
        self.shows = "the journal remembers a refusal";
        let slip = Held.buys("--qty 1 --on-paper --override-stored-rule", 4);
        self.ask(PUMP, OK, format!("terminal {slip}"));
    }

    fn till(&mut self) {
        self.shows = "every sale of the tills is recorded once";
        for number in TILL_CUSTOMERS {
            self.ask(PHARMACY, OK, format!("history 8505041{}", 200_000 + number));
        }
        // The other car also buys during the test, under a random request id.
        let [granted, _, settled] = TILL_PLATES;
        for plate in [granted, settled] {
            self.ask(PHARMACY, OK, format!("history {plate} --program fuel"));
        }
    }

    fn python(&mut self) {
        self.shows = "the journal of the Python package goes on, and all that waits is recorded";
        for command in [
            "list",
            "repeat-denial",
            "go-on-offline",
            "remember",
            "hand-in",
        ] {
            self.ask(PYTHON, OK, command);
        }
        self.ask(
            PHARMACY,
            OK,
            format!("history {PYTHON_CUSTOMER} --program water"),
        );
        self.ask(
            PHARMACY,
            OK,
            format!("history {PYTHON_PLATE} --program fuel"),
        );
    }

    fn sums(&mut self, shows: &'static str) {
        self.shows = shows;
        self.ask(PHARMACY, OK, "stock show");
        self.ask(POST, OK, "stock show");
        let days = format!("--from 2020-03-09 --to {DAY}");
        self.ask(OPERATOR, OK, format!("admin report daily {days}"));
        self.ask(OPERATOR, OK, format!("admin report sites {days} --by-day"));
        self.ask(OPERATOR, OK, "admin report over-quota");
        self.ask(OPERATOR, OK, "admin report irregular");
        self.ask(OPERATOR, OK, "admin report unsettled");
        self.ask(OPERATOR, OK, "admin report help-desk");
        self.ask(
            OPERATOR,
            OK,
            format!("admin program shadow-counts {PROGRAM}"),
        );
        self.ask(OPERATOR, OK, "admin verify");
    }
}
