//! All sites by code, with indexes by place and by address. It never changes; when a profile changes, a new one
//! replaces it. Stock is not part of it: each site holds its own.

use std::sync::Arc;

use quorate_proto::{ids::SiteCode, site::SiteProfile};

use super::{
    Changes,
    address::{AddressIndex, Addresses},
    areas::Areas,
    gazetteer::Gazetteer,
    signs::Signs,
    site::Site,
    spatial::SpatialIndex,
};

/// An immutable index of all sites by code, place and address.
#[derive(Debug, Default)]
pub struct SiteIndex {
    /// By code. The other indexes refer to sites by their position in this list.
    pub sites: Vec<Arc<Site>>,
    /// Finds sites by their coordinates.
    pub places: Arc<SpatialIndex>,
    /// Finds sites by their addresses.
    pub addresses: Arc<AddressIndex>,
    /// The streets and towns of those addresses.
    pub gazetteer: Arc<Gazetteer>,
    /// Finds the regions, districts, quarters and streets that a typed word can mean.
    pub areas: Arc<Areas>,
    /// Finds sites by their names.
    pub signs: Arc<Signs>,
}

impl SiteIndex {
    /// This index with these edits. Reuses the parts that stay the same. Takes seconds for half a million sites.
    pub(super) fn next(&self, edits: &Changes) -> SiteIndex {
        let kept = self.sites.iter();
        let kept = kept.filter(|site| !edits.contains_key(&site.profile.code));
        let mut sites: Vec<Arc<Site>> = kept.chain(edits.values().flatten()).cloned().collect();
        // The stable sort merges the two ascending runs in one pass.
        sites.sort_by_key(|site| site.profile.code);
        let same = |is_same: fn(&SiteProfile, &SiteProfile) -> bool| {
            let mut pairs = self.sites.iter().zip(&sites);
            self.sites.len() == sites.len()
                && pairs.all(|(a, b)| {
                    a.profile.code == b.profile.code && is_same(&a.profile, &b.profile)
                })
        };
        let same_places = same(|a, b| a.coordinates == b.coordinates);
        let same_addresses =
            same_places && same(|a, b| a.address == b.address && a.region == b.region);
        let places = if same_places {
            self.places.clone()
        } else {
            let located = (0..).zip(&sites);
            let located = located.filter_map(|(position, site): (u32, &Arc<Site>)| {
                Some((position, site.profile.coordinates?))
            });
            Arc::new(SpatialIndex::new(located))
        };
        let profiles: Vec<&SiteProfile> = sites.iter().map(|site| &site.profile).collect();
        let (addresses, gazetteer, areas) = if same_addresses {
            (
                self.addresses.clone(),
                self.gazetteer.clone(),
                self.areas.clone(),
            )
        } else {
            let parsed = Addresses::new(&profiles);
            let addresses = Arc::new(AddressIndex::new(&parsed));
            let gazetteer = Arc::new(Gazetteer::new(&profiles, &parsed));
            (
                addresses.clone(),
                gazetteer,
                Arc::new(Areas::new(addresses)),
            )
        };
        let signs =
            if same(|a, b| a.name == b.name && a.address == b.address && a.region == b.region) {
                self.signs.clone()
            } else {
                Arc::new(Signs::new(&profiles))
            };
        SiteIndex {
            sites,
            places,
            addresses,
            gazetteer,
            areas,
            signs,
        }
    }

    /// The site at this position.
    pub fn site(&self, position: u32) -> &Arc<Site> {
        &self.sites[position as usize]
    }

    /// The site with this code.
    pub fn find(&self, code: &SiteCode) -> Option<&Arc<Site>> {
        let found = self
            .sites
            .binary_search_by_key(code, |site| site.profile.code);
        Some(&self.sites[found.ok()?])
    }
}
