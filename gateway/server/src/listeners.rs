//! The listeners of terminals, operators, tills and holders. Each puts the guard in front of the services that it offers.

pub(crate) mod card_page;
pub(crate) mod connect;
mod generations;
mod http1_clients;
mod routes;
pub(crate) mod server;
pub(crate) mod till;
