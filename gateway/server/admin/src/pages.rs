//! Reads a long list of one shard, page by page.

use futures_util::{Stream, stream};
use quorate_proto::{
    limits::PAGE_ROWS_MAX,
    query::{Page, PageRequest},
};

/// The rows of each page, until the last page or the first error. `read` sends a request to the shard.
pub(crate) fn all<Row, Error, Read: Future<Output = Result<Page<Row>, Error>>>(
    mut read: impl FnMut(PageRequest) -> Read,
) -> impl Stream<Item = Result<Vec<Row>, Error>> {
    stream::try_unfold(Some(Vec::new()), move |after| {
        let page = after.map(|after| read(request(after)));
        async move {
            let Some(page) = page else { return Ok(None) };
            let Page { rows, next } = page.await?;
            Ok(Some((rows, (!next.is_empty()).then_some(next))))
        }
    })
}

/// The request for the largest page after this position.
pub(crate) const fn request(after: Vec<u8>) -> PageRequest {
    PageRequest {
        after,
        rows_max: PAGE_ROWS_MAX,
    }
}
