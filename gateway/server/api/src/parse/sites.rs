//! Site profiles that operators import.

use quorate_gateway_access::errors;
use quorate_proto::{
    admin::{self, ImportSitesRequest},
    ids::{SiteCode, SiteType},
    limits::{REGION_BYTES_MAX, SITE_TEXT_BYTES_MAX},
    site::{Coordinates, Region, SiteProfile},
};
use tonic::Status;

use super::{line, required_line};
use crate::limits;

/// Every site of a batch, or the first error.
pub fn batch(request: ImportSitesRequest) -> Result<Vec<SiteProfile>, Status> {
    if request.sites.len() > limits::IMPORT_BATCH_SITES_MAX {
        let most = limits::IMPORT_BATCH_SITES_MAX;
        let message = format!("a batch has at most {most} sites");
        return Err(errors::invalid("sites", message));
    }
    let sites = request.sites.into_iter().enumerate();
    sites.map(|(index, site)| profile(index, site)).collect()
}

fn profile(index: usize, site: admin::Site) -> Result<SiteProfile, Status> {
    let path = |field: &str| format!("sites[{index}].{field}");
    let wrong = |field: &str, message: String| errors::invalid(&path(field), message);
    let code = SiteCode::parse(&site.code)
        .map_err(|error| wrong("code", format!("a site's code {error}")))?;
    let site_type =
        SiteType::parse(&site.site_type).map_err(|error| wrong("site_type", error.to_string()))?;
    let name = required_line(&path("name"), &site.name, limits::SITE_NAME_BYTES_MAX)?;
    let address = required_line(&path("address"), &site.address, SITE_TEXT_BYTES_MAX)?;
    // It may be empty: some real addresses name no province.
    let region = line(&path("region"), &site.region, REGION_BYTES_MAX)?;
    let region = Region::new(&region).expect("its length was checked");
    let coordinates = match (site.latitude, site.longitude) {
        (None, None) => None,
        (Some(latitude), Some(longitude)) => {
            let point = Coordinates::new(latitude, longitude);
            Some(
                point.ok_or_else(|| match (-90.0..=90.0).contains(&latitude) {
                    true => wrong("longitude", "the longitude must be -180 to 180".to_owned()),
                    false => wrong("latitude", "the latitude must be -90 to 90".to_owned()),
                })?,
            )
        }
        _ => {
            let message = "latitude and longitude must be given together".to_owned();
            return Err(wrong("latitude", message));
        }
    };
    Ok(SiteProfile {
        code,
        name,
        address,
        site_type,
        region,
        coordinates,
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use quorate_proto::status::{METADATA_FIELD, metadata_of};

    use super::*;

    fn site(code: &str) -> admin::Site {
        admin::Site {
            code: code.to_owned(),
            name: "보승약국".to_owned(),
            address: "서울특별시 용산구 우사단로4길 42-1".to_owned(),
            site_type: "01".to_owned(),
            latitude: Some(37.5),
            longitude: Some(127.0),
            region: "서울특별시".to_owned(),
        }
    }

    /// A valid profile with this code.
    fn valid(code: &str) -> SiteProfile {
        profile(0, site(code)).unwrap()
    }

    #[test]
    fn a_valid_site_is_read() {
        let read = valid("11841176");
        assert_eq!(read.code.as_str(), "11841176");
        assert_eq!(read.coordinates, Coordinates::new(37.5, 127.0));
        let nowhere = admin::Site {
            latitude: None,
            longitude: None,
            ..site("11841176")
        };
        assert_eq!(profile(0, nowhere).unwrap().coordinates, None);
    }

    #[test]
    fn errors_name_the_site_and_the_field() {
        type Change = fn(&mut admin::Site);
        let cases: [(Change, &str); 10] = [
            (|site| site.code.clear(), "code"),
            (|site| site.code = "no space".to_owned(), "code"),
            (|site| site.site_type = "1".to_owned(), "site_type"),
            (|site| site.name.clear(), "name"),
            (|site| site.name = "line\nbreak".to_owned(), "name"),
            (|site| site.address = "x".repeat(513), "address"),
            (|site| site.region = "x".repeat(129), "region"),
            (|site| site.latitude = None, "latitude"),
            (|site| site.latitude = Some(90.1), "latitude"),
            (|site| site.longitude = Some(f64::NAN), "longitude"),
        ];
        for (change, field) in cases {
            let mut wrong = site("A");
            change(&mut wrong);
            let status = profile(7, wrong).unwrap_err();
            let named = metadata_of(&status, METADATA_FIELD);
            assert_eq!(named, Some(format!("sites[7].{field}")));
        }
    }
}
