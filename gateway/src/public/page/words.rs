//! The texts of the page, in Korean and English.
//!
//! Each text stands beside its translation, so that none can be missing. In Korean, no particle depends on a name.

use std::fmt;

use jiff::civil::{Date, Weekday};

use crate::{
    public::today::{DayOf, Digit, Period, Ration, Today},
    sites::{Level, region, romanize::romanize},
};

/// The language of a page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Lang {
    #[default]
    Korean,
    English,
}

/// A text with a part that stands out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Phrase {
    pub(super) before: String,
    pub(super) strong: String,
    pub(super) after: String,
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", self.before, self.strong, self.after)
    }
}

fn phrase(
    before: impl Into<String>,
    strong: impl Into<String>,
    after: impl Into<String>,
) -> Phrase {
    Phrase {
        before: before.into(),
        strong: strong.into(),
        after: after.into(),
    }
}

/// Texts without numbers.
#[derive(Debug)]
pub(super) struct Words {
    pub(super) lang: &'static str,
    pub(super) other_lang: &'static str,
    pub(super) other_name: &'static str,
    pub(super) about: &'static str,
    pub(super) search: &'static str,
    pub(super) search_hint: &'static str,
    pub(super) near_me: &'static str,
    pub(super) seconds_ago: &'static str,
    pub(super) minutes_ago: &'static str,
    pub(super) in_stock_only: &'static str,
    pub(super) route: &'static str,
    pub(super) not_on_the_map: &'static str,
    pub(super) is_rough: &'static str,
    pub(super) other_places: &'static str,
    pub(super) zoom_in: &'static str,
    pub(super) map: &'static str,
    pub(super) map_source: &'static str,
    pub(super) open_map: &'static str,
    pub(super) close_map: &'static str,
    pub(super) how_it_counts: &'static str,
    pub(super) please_do_not_call: &'static str,
    pub(super) use_the_data: &'static str,
    pub(super) show_all: &'static str,
}

const KOREAN: Words = Words {
    lang: "ko",
    other_lang: "en",
    other_name: "English",
    about: "어디에 몇 개 남았는지, 오늘 누가 살 수 있는지 알려 드립니다.",
    search: "찾기",
    search_hint: "동네, 역, 약국 이름",
    near_me: "내 주변",
    seconds_ago: "{}초 전 확인",
    minutes_ago: "{}분 전 소식입니다. 연결을 기다립니다.",
    in_stock_only: "있는 곳만",
    route: "길찾기",
    not_on_the_map: "지도에 위치 없음",
    is_rough: "정확한 위치를 몰라 시·군·구의 가운데에서 거리를 쟀습니다.",
    other_places: "다른 곳",
    zoom_in: "일부만 보입니다. 지도를 확대하세요.",
    map: "지도. 아래 목록에 같은 내용이 있습니다.",
    map_source: "약도: 판매처 주소로 그림",
    open_map: "지도 크게",
    close_map: "닫기",
    how_it_counts: "재고는 팔릴 때마다 저절로 줄어듭니다. 번호표로 예약된 수량은 뺐습니다.",
    please_do_not_call: "판매처에 전화로 재고를 묻지 말아 주세요.",
    use_the_data: "데이터 쓰기",
    show_all: "모두 보기",
};

const ENGLISH: Words = Words {
    lang: "en",
    other_lang: "ko",
    other_name: "한국어",
    about: "Where it is in stock, how many are left, and who may buy today.",
    search: "Search",
    search_hint: "Area, station, shop",
    near_me: "Near me",
    seconds_ago: "Checked {} s ago",
    minutes_ago: "This is {} min old. Waiting for the connection.",
    in_stock_only: "In stock only",
    route: "Directions",
    not_on_the_map: "Not on the map",
    is_rough: "Its exact position is not known. Distances are from the middle of its district.",
    other_places: "Or",
    zoom_in: "Only some shops are shown. Zoom in to see all.",
    map: "Map. The list below says the same.",
    map_source: "Sketch, drawn from the addresses of the shops",
    open_map: "Larger map",
    close_map: "Close",
    how_it_counts: "Stock falls with every sale. Units reserved by tickets are not counted.",
    please_do_not_call: "Please do not call shops to ask about stock.",
    use_the_data: "Use the data",
    show_all: "Show all",
};

const WEEKDAYS: [&str; 7] = ["월", "화", "수", "목", "금", "토", "일"];

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

impl Lang {
    pub(super) fn other(self) -> Lang {
        self.pick(Lang::English, Lang::Korean)
    }

    pub(super) fn words(self) -> &'static Words {
        self.pick(&KOREAN, &ENGLISH)
    }

    /// The text of this language.
    pub(super) fn pick<T>(self, korean: T, english: T) -> T {
        match self {
            Lang::Korean => korean,
            Lang::English => english,
        }
    }

    /// 화, or Tue.
    pub(super) fn today(self, weekday: Weekday) -> String {
        let at = weekday.to_monday_zero_offset().unsigned_abs();
        self.pick(
            format!("오늘({})", WEEKDAYS[usize::from(at)]),
            "Today".to_owned(),
        )
    }

    /// Who may buy today, and how many.
    pub(super) fn rule(self, today: &Today) -> Vec<Phrase> {
        if let Some(first) = today.begins_on {
            let (year, day) = (first.year(), self.date(first));
            return vec![phrase(
                self.pick("판매 전입니다. 시작일: ", "nothing is sold until "),
                self.pick(format!("{year}년 {day}"), format!("{day} {year}")),
                "",
            )];
        }
        let Some(ration) = &today.ration else {
            return vec![phrase(
                "",
                self.pick("판매하지 않습니다", "nothing is sold"),
                "",
            )];
        };
        let who = match &ration.day_of {
            None => phrase("", self.pick("누구나", "everybody"), ""),
            Some(day) => self.day_of(day),
        };
        let others = ration.birth_year_limits.iter().map(|other| {
            let born = match (other.first, other.last) {
                (Some(first), None) => self.pick(
                    format!("{first}년 이후 출생 "),
                    format!("born {first} or later "),
                ),
                (None, Some(last)) => self.pick(
                    format!("{last}년 이전 출생 "),
                    format!("born {last} or earlier "),
                ),
                (first, last) => {
                    let [first, last] = [first, last]
                        .map(|year| year.map_or_else(String::new, |it| it.to_string()));
                    self.pick(
                        format!("{first}–{last}년 출생 "),
                        format!("born {first}–{last} "),
                    )
                }
            };
            phrase(born, self.count(u64::from(other.limit)), "")
        });
        [who, self.limit(ration)]
            .into_iter()
            .chain(others)
            .collect()
    }

    fn day_of(self, day: &DayOf) -> Phrase {
        let digits: Vec<String> = day.digits.iter().map(u8::to_string).collect();
        let digits = digits.join(self.pick("·", ", "));
        match day.digit {
            Digit::BirthYear => phrase(
                self.pick("출생연도 끝자리 ", "birth year ending in "),
                digits,
                "",
            ),
            Digit::Id => phrase(
                self.pick("신분증 번호 끝자리 ", "ID ending in "),
                digits,
                "",
            ),
        }
    }

    fn limit(self, ration: &Ration) -> Phrase {
        let count = self.count(u64::from(ration.limit));
        match ration.period {
            Period::Week => phrase(self.pick("일주일에 ", ""), count, self.pick("", " a week")),
            Period::Days(days) => phrase(
                self.pick(format!("{days}일에 "), String::new()),
                count,
                self.pick(String::new(), format!(" in {days} days")),
            ),
            Period::Until { last } => phrase(
                self.pick(format!("{}까지 ", self.date(last)), String::new()),
                count,
                self.pick(String::new(), format!(" until {}", self.date(last))),
            ),
        }
    }

    fn count(self, units: u64) -> String {
        self.pick(format!("{units}개"), units.to_string())
    }

    /// 3월 10일, or 10 Mar.
    pub(super) fn date(self, date: Date) -> String {
        let (month, day) = (date.month(), date.day());
        let name = MONTHS[usize::from(month.unsigned_abs()) - 1];
        self.pick(format!("{month}월 {day}일"), format!("{day} {name}"))
    }

    /// "In stock at 6 places nearby".
    pub(super) fn in_stock_at(self, places: usize) -> Phrase {
        phrase(
            self.pick("가까운 ", "In stock at "),
            self.places(places),
            self.pick("에 있습니다", " nearby"),
        )
    }

    pub(super) fn had_stock_at(self, places: usize) -> Phrase {
        phrase(
            self.pick("마지막 소식으로는 가까운 ", "Last reported in stock at "),
            self.places(places),
            self.pick("에 있었습니다", " nearby"),
        )
    }

    pub(super) fn unknown_at(self, places: usize) -> Phrase {
        phrase(
            self.pick("가까운 ", "Stock is not known at "),
            self.places(places),
            self.pick("의 재고를 알 수 없습니다", " nearby"),
        )
    }

    pub(super) fn in_district_at(self, places: usize) -> Phrase {
        phrase(
            self.pick("같은 시·군·구의 ", "Last reported in stock at "),
            self.places(places),
            self.pick("에 있다고 합니다", " in this district"),
        )
    }

    fn places(self, places: usize) -> String {
        let plural = if places == 1 { "" } else { "s" };
        self.pick(format!("{places}곳"), format!("{places} place{plural}"))
    }

    /// "None within 1 km. The nearest is 2.3 km away".
    pub(super) fn nearest_is(self, within_m: f64, distance_m: f64) -> Phrase {
        let (within, distance) = (kilometres(within_m), kilometres(distance_m));
        phrase(
            self.pick(
                format!("{within} 안에는 없습니다. 가장 가까운 곳은 "),
                format!("None within {within}. The nearest is "),
            ),
            distance,
            self.pick("", " away"),
        )
    }

    pub(super) fn not_known_yet(self) -> Phrase {
        phrase(
            self.pick("아직 재고를 알 수 없습니다", "Stock is not known yet"),
            "",
            "",
        )
    }

    pub(super) fn nowhere(self) -> Phrase {
        phrase(
            self.pick("지금은 가까운 곳에 없습니다", "None nearby now"),
            "",
            "",
        )
    }

    /// The name of a place to choose. Visitors who do not read Korean still need it to ask their way.
    pub(super) fn place_name(self, name: String) -> String {
        match self {
            Lang::Korean => name,
            Lang::English => {
                let words: Vec<&str> = name.split(' ').map(region::short).collect();
                let latin = romanize(&words.join(" "));
                if latin.to_lowercase() == name.to_lowercase() {
                    return name;
                }
                format!("{latin} {name}")
            }
        }
    }

    pub(super) fn which(self, name: &str) -> Phrase {
        match name {
            "" => phrase("", self.pick("어디에 계신가요?", "Where are you?"), ""),
            _ => phrase(name, "", self.pick(": 어디인가요?", ": which one?")),
        }
    }

    pub(super) fn not_found(self, name: &str) -> Phrase {
        phrase(self.pick("찾지 못했습니다: ", "Not found: "), name, "")
    }

    /// Above a place that was not typed as it is called.
    pub(super) fn is_guess(self, typed: &str) -> String {
        self.pick(
            format!("찾지 못했습니다: {typed}. 비슷한 곳을 보여 드립니다."),
            format!("Not found: {typed}. This is the closest match."),
        )
    }

    pub(super) fn try_similar(self) -> &'static str {
        self.pick("이 가운데 찾는 곳이 있나요?", "Do you mean one of these?")
    }

    pub(super) fn try_another(self) -> &'static str {
        self.pick(
            "동네 이름으로 찾아 보세요. 예: 노량진동",
            "Try the name of an area, such as Noryangjin.",
        )
    }

    /// "Show 3 with none left and 5 not known"; `None`: there are neither.
    pub(super) fn show_others(self, empty: usize, unknown: usize) -> Option<String> {
        let parts = [
            (
                empty,
                self.pick(
                    format!("지금 없는 곳 {empty}곳"),
                    format!("{empty} with none left"),
                ),
            ),
            (
                unknown,
                self.pick(
                    format!("확인 안 된 곳 {unknown}곳"),
                    format!("{unknown} not known"),
                ),
            ),
        ];
        let parts = parts.into_iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = parts.map(|(_, text)| text).collect();
        let all = parts.join(self.pick(", ", " and "));
        (!parts.is_empty()).then(|| self.pick(format!("{all} 보기"), format!("Show {all}")))
    }

    pub(super) fn last_report(self, date: Date, level: Option<Level>) -> String {
        let (date, level) = (self.date(date), self.level(level));
        self.pick(
            format!("{date} 마지막 소식: {level}"),
            format!("Last report {date}: {level}"),
        )
    }

    /// The level as a word; `None`: the site has reported nothing, or nothing for a long time.
    pub(super) fn level(self, level: Option<Level>) -> &'static str {
        match level {
            Some(Level::Plenty) => self.pick("넉넉", "Plenty"),
            Some(Level::Some) => self.pick("보통", "Some"),
            Some(Level::Few) => self.pick("적음", "Few"),
            Some(Level::Empty) => self.pick("없음", "None"),
            Some(Level::Break) => self.pick("판매 중지", "Closed"),
            None => self.pick("확인 안 됨", "Not sure"),
        }
    }

    /// On foot if that is reasonable.
    pub(super) fn distance(self, distance_m: f64) -> String {
        // Streets are a quarter longer than the straight line, and a minute is 67 m.
        let minutes = (distance_m * 1.25 / 67.0).round().max(1.0);
        if minutes > 40.0 {
            return kilometres(distance_m);
        }
        self.pick(format!("걸어서 {minutes}분"), format!("{minutes} min walk"))
    }

    pub(super) fn sold(self, when: When) -> String {
        match when {
            When::Minutes(0) => self.pick("방금 판매", "Sold just now").to_owned(),
            When::Minutes(minutes) => self.pick(
                format!("{minutes}분 전 판매"),
                format!("Sold {minutes} min ago"),
            ),
            When::Today(time) => self.pick(format!("{time} 판매"), format!("Sold {time}")),
            When::On(date) => {
                let date = self.date(date);
                self.pick(format!("{date} 판매"), format!("Sold {date}"))
            }
        }
    }

    pub(super) fn delivered(self, when: When) -> String {
        match when {
            When::Minutes(0) => self.pick("방금 들어옴", "Delivered just now").to_owned(),
            When::Minutes(minutes) => self.pick(
                format!("{minutes}분 전 들어옴"),
                format!("Delivered {minutes} min ago"),
            ),
            When::Today(time) => self.pick(format!("{time} 들어옴"), format!("Delivered {time}")),
            When::On(date) => {
                let date = self.date(date);
                self.pick(format!("{date} 들어옴"), format!("Delivered {date}"))
            }
        }
    }

    pub(super) fn reserved(self, units: u32) -> String {
        self.pick(
            format!("번호표로 {units}개 예약됨"),
            format!("{units} reserved by tickets"),
        )
    }

    pub(super) fn checked_at(self, time: &str) -> String {
        self.pick(format!("{time} 확인"), format!("Checked at {time}"))
    }

    pub(super) fn is_old(self, minutes: u64) -> String {
        self.pick(
            format!("{minutes}분 전 소식입니다."),
            format!("This is {minutes} min old."),
        )
    }

    pub(super) fn is_incomplete(self) -> &'static str {
        self.pick(
            "일부 판매처를 아직 불러오는 중입니다.",
            "Some shops are still missing.",
        )
    }
}

/// When something happened, as precisely as it matters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum When {
    /// Less than an hour ago.
    Minutes(i64),
    /// `HH:MM`.
    Today(String),
    On(Date),
}

fn kilometres(distance_m: f64) -> String {
    match distance_m < 950.0 {
        true => format!("{:.0} m", (distance_m / 10.0).round() * 10.0),
        false => format!("{:.1} km", distance_m / 1000.0).replace(".0 ", " "),
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    fn today(day_of: Option<DayOf>, period: Period) -> Today {
        Today {
            program: "kr".to_owned(),
            product: "mask".to_owned(),
            begins_on: None,
            date: date(2020, 3, 10),
            ration: Some(Ration {
                day_of,
                limit: 2,
                birth_year_limits: Vec::new(),
                period,
            }),
        }
    }

    fn said(lang: Lang, today: &Today) -> String {
        let parts = lang.rule(today).into_iter();
        let parts: Vec<String> = parts.map(|it| it.to_string()).collect();
        parts.join(" | ")
    }

    #[test]
    fn the_rule_is_said_in_both_languages() {
        let day = DayOf {
            digit: Digit::BirthYear,
            digits: vec![2, 7],
        };
        let tuesday = today(Some(day), Period::Week);
        assert_eq!(
            said(Lang::Korean, &tuesday),
            "출생연도 끝자리 2·7 | 일주일에 2개"
        );
        assert_eq!(
            said(Lang::English, &tuesday),
            "birth year ending in 2, 7 | 2 a week"
        );
        let anybody = today(None, Period::Days(7));
        assert_eq!(said(Lang::Korean, &anybody), "누구나 | 7일에 2개");
        let first_days = today(
            None,
            Period::Until {
                last: date(2020, 3, 8),
            },
        );
        assert_eq!(
            said(Lang::English, &first_days),
            "everybody | 2 until 8 Mar"
        );
        let closed = Today {
            ration: None,
            ..anybody
        };
        assert_eq!(said(Lang::Korean, &closed), "판매하지 않습니다");
    }

    #[test]
    fn places_to_choose_have_both_spellings_in_english() {
        let name = "서울특별시 동작구".to_owned();
        assert_eq!(Lang::Korean.place_name(name.clone()), "서울특별시 동작구");
        assert_eq!(
            Lang::English.place_name(name),
            "Seoul Dongjak-gu 서울특별시 동작구"
        );
    }

    #[test]
    fn short_distances_are_minutes_on_foot() {
        assert_eq!(Lang::Korean.distance(10.0), "걸어서 1분");
        assert_eq!(Lang::English.distance(500.0), "9 min walk");
        assert_eq!(Lang::English.distance(3000.0), "3 km");
        assert_eq!(Lang::English.distance(2345.0), "2.3 km");
    }
}
