//! The methods of the contract. Metrics and traces take their names from here, because a caller can write anything into the path
//! of a request.

use std::sync::LazyLock;

use prost::Message as _;
use prost_types::FileDescriptorSet;
use quorate_proto::FILE_DESCRIPTOR_SET;

/// A method of a gRPC service.
pub(crate) struct Method {
    /// Such as `quorate.v1`.
    pub(crate) package: String,
    /// Such as `Ration/Record`.
    pub(crate) name: String,
    /// Such as `/quorate.v1.Ration/Record`.
    pub(crate) path: String,
}

pub(crate) static METHODS: LazyLock<Vec<Method>> = LazyLock::new(|| {
    let contract = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET);
    let contract = contract.expect("the descriptors of the contract are valid");
    let mut methods = Vec::new();
    for file in &contract.file {
        for service in &file.service {
            methods.extend(service.method.iter().map(|method| {
                let name = format!("{}/{}", service.name(), method.name());
                Method {
                    package: file.package().to_owned(),
                    path: format!("/{}.{name}", file.package()),
                    name,
                }
            }));
        }
    }
    methods
});
