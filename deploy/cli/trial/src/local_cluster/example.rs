//! The example data of a local cluster: programs, invented sites, and their stock.

use std::path::Path;

use clap::ValueEnum;
use quorate_policy::shipped;
use quorate_proto::program::Program;
use serde::{Deserialize, Serialize};

/// The site of the demo's terminal: the first of [`SITES`].
pub(crate) const SITE: &str = "11000001";

/// The device id of the terminal.
pub(crate) const DEVICE: &str = "till-1";

pub(crate) const TIME_ZONE: &str = "Asia/Seoul";

/// Invented shops. Those of one district are along five streets, so that the public page has a map to show.
pub(crate) const SITES: &str = "\
addr,code,latitude,longitude,name,type
서울특별시 종로구 보기로 48 (보기동),11000001,37.5715,126.9789,첫째보기약국,01
서울특별시 종로구 보기로 59 (보기동),11000003,37.5716,126.9802,셋째보기약국,01
서울특별시 종로구 보기로 36 (보기동),11000004,37.5715,126.9776,넷째보기약국,01
서울특별시 종로구 본보기로 62 (보기동),11000005,37.5730,126.9772,다섯째보기약국,01
서울특별시 종로구 본보기로 30 (예시동),5000000003,37.5701,126.9775,종로보기우체국,02
서울특별시 종로구 보기로 14 (보기동),11000006,37.5713,126.9751,큰나무약국,01
서울특별시 종로구 본보기로 11 (예시동),11000007,37.5684,126.9775,예시약국,01
서울특별시 종로구 보기로 77 (보기동),11000008,37.5713,126.9822,푸른약국,01
서울특별시 종로구 본보기로 85 (보기동),11000009,37.5751,126.9770,하늘약국,01
서울특별시 종로구 보기로 25 (보기동),11000010,37.5716,126.9763,새봄약국,01
서울특별시 종로구 본보기로 51 (보기동),11000011,37.5720,126.9774,은행나무약국,01
서울특별시 종로구 보기로 92 (보기동),11000012,37.5710,126.9839,달빛약국,01
서울특별시 종로구 예시로 6 (예시동),12000001,37.5682,126.9713,가람약국,01
서울특별시 종로구 예시로 21 (예시동),12000002,37.5686,126.9730,나루약국,01
서울특별시 종로구 예시로 38 (예시동),12000003,37.5685,126.9750,다솜약국,01
서울특별시 종로구 예시로 55 (예시동),12000004,37.5689,126.9769,라온약국,01
서울특별시 종로구 예시로 70 (예시동),12000005,37.5687,126.9786,마루약국,01
서울특별시 종로구 예시로 88 (예시동),12000006,37.5686,126.9806,바른약국,01
서울특별시 종로구 예시로 104 (예시동),12000007,37.5685,126.9825,사랑약국,01
서울특별시 종로구 들꽃로 5 (들꽃동),12000008,37.5674,126.9823,아침약국,01
서울특별시 종로구 들꽃로 19 (들꽃동),12000009,37.5687,126.9825,자연약국,01
서울특별시 종로구 들꽃로 33 (들꽃동),12000010,37.5699,126.9827,초록약국,01
서울특별시 종로구 들꽃로 47 (들꽃동),12000011,37.5712,126.9827,한빛약국,01
서울특별시 종로구 들꽃로 62 (들꽃동),12000012,37.5725,126.9824,해맑은약국,01
서울특별시 종로구 들꽃로 78 (들꽃동),12000013,37.5740,126.9822,온누리약국,01
서울특별시 종로구 들꽃북로 8 (들꽃동),12000014,37.5742,126.9737,참좋은약국,01
서울특별시 종로구 들꽃북로 24 (들꽃동),12000015,37.5746,126.9755,늘봄약국,01
서울특별시 종로구 들꽃북로 41 (들꽃동),12000016,37.5752,126.9775,행복한약국,01
서울특별시 종로구 들꽃북로 58 (들꽃동),12000017,37.5754,126.9794,맑은샘약국,01
서울특별시 종로구 들꽃북로 74 (들꽃동),12000018,37.5757,126.9812,단비약국,01
서울특별시 마포구 보기로 22,11000002,37.5663,126.9019,둘째보기약국,01
부산광역시 해운대구 보기로 333,21000001,35.1631,129.1635,바다보기약국,01
경북 고령군 보기면 보기로 4,5000000001,35.7261,128.2629,보기우체국,02
제주특별자치도 제주시 보기로 5,5000000002,33.4996,126.5312,섬보기우체국,02
전라남도 보성군 보기면 보기로 66,5100000001,,,보기농협하나로마트,03
";

/// The codes of [`SITES`], in their order.
pub(crate) fn site_codes() -> impl Iterator<Item = &'static str> {
    SITES
        .lines()
        .skip(1)
        .filter_map(|line| line.split(',').nth(1))
}

/// The first stock of the first sites of [`SITES`]: each public level several times.
pub(crate) const OPENING_STOCK: [u32; 12] = [101, 250, 60, 12, 1, 86, 31, 150, 44, 9, 120, 1];

/// What the sixth site tells its customers.
pub(crate) const NOTICE: &str = "13:00부터 판매";

/// Units of the eighth site that are reserved by tickets.
pub(crate) const HELD: u32 = 20;

/// A place that visitors of the public page search for.
pub(crate) const LANDMARKS: &str = "\
name,latitude,longitude
보기역,37.5714,126.9781
";

/// The program of a demo.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
pub(crate) enum ProgramName {
    /// Two a week, Monday to Sunday in Seoul; in force now
    #[default]
    #[serde(rename = "mask")]
    #[value(name = "mask")]
    Mask,
    /// The rules of South Korea from March to July 2020
    #[serde(rename = "kr-mask-2020")]
    #[value(name = "kr-mask-2020")]
    KrMask2020,
}

impl ProgramName {
    pub(crate) const fn id(self) -> &'static str {
        match self {
            Self::Mask => shipped::EXAMPLE_ID,
            Self::KrMask2020 => "kr-mask-2020",
        }
    }

    pub(crate) fn program(self) -> Program {
        let parsed = quorate_policy::parse(Path::new(self.id()), self.text());
        parsed.expect("shipped programs are valid")
    }

    /// The program as `quorate admin program apply` takes it.
    pub(crate) fn text(self) -> &'static str {
        shipped::text(self.id()).expect("both programs are shipped")
    }
}
