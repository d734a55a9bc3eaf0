//! The ports of a local cluster: whether they are free before it starts, and which of its processes run.

use std::net::{Ipv4Addr, TcpListener};

use quorate_common::exit::Failure;

use super::layout::{Layout, ProcessId};

/// # Errors
/// A port is in use. The message names it and the process that needs it.
pub(crate) fn all_free(layout: &Layout) -> Result<(), Failure> {
    let kinds = [Layout::port, Layout::public_port, Layout::tills_port].into_iter();
    let gateways =
        kinds.flat_map(|port| layout.gateways().map(move |who| (port(layout, who), who)));
    for (port, who) in gateways.chain(layout.nodes().map(|who| (layout.port(who), who))) {
        if let Err(error) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            let name = who.name();
            let what = match error.kind() {
                std::io::ErrorKind::AddrInUse => {
                    format!("port {port} is taken, which {name} needs")
                }
                _ => format!("{name} cannot use port {port}: {error}"),
            };
            return Err(Failure::usage(what).next(
                "stop what uses it (another demo?), or start `quorate demo` or `quorate sandbox` with another --port-base and --dir",
            ));
        }
    }
    Ok(())
}

/// Whether a process listens on the port of this one: a child, or one that was started by hand in its place.
pub(crate) fn is_running(layout: &Layout, who: ProcessId) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, layout.port(who)))
        .is_err_and(|error| error.kind() == std::io::ErrorKind::AddrInUse)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::path::Path;

    use super::*;
    use crate::local_cluster::layout::Shape;

    #[test]
    fn a_taken_port_is_named_with_the_process_that_needs_it() {
        // Below the ports of test clusters and those that the kernel assigns: any other process could take one of these meanwhile.
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let taken = (4100..4200).find_map(bind).unwrap();
        let shape = Shape {
            gateways: 1,
            nodes: 0,
            port_base: taken.local_addr().unwrap().port(),
            ..Shape::default()
        };
        let layout = Layout::new(Path::new("demo"), shape);
        let failure = all_free(&layout).unwrap_err();
        let port = layout.shape.port_base;
        let expected = format!("port {port} is taken, which gateway-1 needs");
        assert!(failure.to_string().starts_with(&expected), "{failure}");
        assert!(is_running(&layout, ProcessId::Gateway(1)));
        drop(taken);
        all_free(&layout).unwrap();
        assert!(!is_running(&layout, ProcessId::Gateway(1)));
    }
}
