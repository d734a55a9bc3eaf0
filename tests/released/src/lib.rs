//! Runs a program on the data that a release has stored, and compares its answers with those of the release.
//!
//! * [`archive`]: the packed files of a fixture.
//! * [`browser`]: runs a script of `tests/clients/web` on a scene.
//! * [`certificate`]: an operator without roles.
//! * [`clock`]: the date that the processes see.
//! * [`copies`]: a cluster whose backups need fields that 0.2.0 lacks.
//! * [`python`]: a terminal with the Python package.
//! * [`scene`]: a cluster and its terminals on those files, with new certificates and ports.
//! * [`transcript`]: questions, and what the release has answered; [`compare`]: when two answers are the same.
//!
//! `README.md` beside this crate describes the fixtures.

#![forbid(unsafe_code)]

pub mod archive;
pub mod browser;
pub mod certificate;
pub mod clock;
pub mod compare;
pub mod python;
pub mod scene;
pub mod transcript;
