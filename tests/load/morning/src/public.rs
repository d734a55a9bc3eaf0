//! People who look for stock: requests to the public API at a fixed rate, timed from when they were due.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::public::PublicReader;
use quorate_link::Env;
use quorate_proto::ids::ProductId;
use quorate_workload::prng::Prng;

use crate::{clock::Clock, country::Country};

/// As a proxy in front would keep.
const CONNECTIONS: u32 = 32;
const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);

/// Reads until the morning ends. Returns the time of each request; `None`: it has failed.
pub(crate) async fn read(
    address: &str,
    country: &Country,
    product: ProductId,
    clock: &Clock,
    env: &Env,
) -> Vec<Option<Duration>> {
    let size = &country.size;
    let requests = size.end().as_secs() as u32 * size.public_per_second;
    let over_connection = async |first: u32| {
        let mut reader = PublicReader::new(address.to_owned(), env.clone());
        let (mut times, mut prng) = (Vec::new(), Prng::new(first.into()));
        for number in (first..requests).step_by(connections(size.public_per_second) as usize) {
            let due = Duration::from_secs(number.into()) / size.public_per_second;
            clock.until(due).await;
            let left = (due + REQUEST_TIME_MAX).saturating_sub(clock.now());
            let answer = reader.get(&path(country, product, &mut prng), left).await;
            let is_answered = answer.is_ok_and(|it| it.status.is_success());
            times.push(is_answered.then(|| clock.now().saturating_sub(due)));
        }
        times
    };
    let all = (0..connections(size.public_per_second)).map(over_connection);
    join_all(all).await.concat()
}

/// Each has a request at least every second: a gateway closes idle ones, and the reader repeats no request.
fn connections(per_second: u32) -> u32 {
    per_second.min(CONNECTIONS)
}

/// Four in five ask for the sites within a kilometre, and the others for one site.
fn path(country: &Country, product: ProductId, prng: &mut Prng) -> String {
    let site = country.site(prng.below(country.size.sites.into()) as u32);
    if prng.one_in(5) {
        return format!("/v1/sites/{}", site.code);
    }
    let (latitude, longitude) = (site.latitude(), site.longitude());
    format!("/v1/sites?near={latitude:.5},{longitude:.5}&radius_m=1000&product={product}")
}
