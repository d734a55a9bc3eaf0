//! What a terminal sells: its program, that program's products, and its rules.
//!
//! Invariant: a terminal that was given a program never sells under another one, and needs no gateway to make a sale's request.

use std::time::Duration;

use quorate_proto::{
    ids::{ProductId, ProgramId},
    status::ErrorReason,
    v1,
};

use crate::{
    error::{MalformedAnswer, ReadError, Rejection},
    national_id::NationalId,
    rpc::RationClient,
    sale::SaleRequest,
    terminal::Terminal,
};

/// What a terminal fills in for its sales.
#[derive(Clone, Debug)]
pub(crate) struct SaleDefaults {
    /// `None`: the default program of the cluster.
    pub(crate) program: Option<ProgramId>,
    pub(crate) id_scheme: String,
}

impl Default for SaleDefaults {
    fn default() -> Self {
        Self {
            program: None,
            id_scheme: NationalId::KR_RRN.to_owned(),
        }
    }
}

impl Terminal {
    /// The ID or card that was typed or scanned; see [`NationalId::for_program`]. The schemes of a program are known after the first
    /// login. Until then, an ID has the scheme that this terminal was given.
    #[must_use]
    pub fn id_for(&self, typed: &str, program: ProgramId) -> NationalId {
        let summary = self.known_program(program);
        NationalId::for_program(typed, &self.defaults().id_scheme, summary.as_ref())
    }

    /// A sale of the first product of [its program](Terminal::program), to the person with this number as it was typed or
    /// scanned. Nothing is checked or recorded yet.
    ///
    /// # Errors
    /// Those of [`Terminal::program`].
    pub async fn sale(
        &self,
        number: &str,
        quantity: u32,
        time_limit: Duration,
    ) -> Result<SaleRequest, ReadError> {
        let program = self.program(time_limit).await?;
        let citizen = self.id_for(number, program);
        Ok(SaleRequest::new(citizen, program, quantity))
    }

    /// One of the [programs](Terminal::programs) from the last login.
    #[must_use]
    pub fn known_program(&self, program: ProgramId) -> Option<v1::ProgramSummary> {
        let mut programs = self.programs().into_iter();
        programs.find(|it| it.id == program.as_str())
    }

    /// The program that this terminal was given, or else the default program at its last login.
    ///
    /// # Errors
    /// Only if it was given none: the first login failed, or the cluster has no program.
    pub async fn program(&self, time_limit: Duration) -> Result<ProgramId, ReadError> {
        if let Some(program) = self.defaults().program {
            return Ok(program);
        }
        let default = self.summary(None, time_limit).await?;
        let program = default.id.parse();
        program.map_err(|_| ReadError::Malformed(MalformedAnswer("an invalid program id")))
    }

    /// The first product of [its program](Terminal::program), for the calls about stock.
    ///
    /// # Errors
    /// The first login failed, or the cluster has no such program.
    pub async fn product(&self, time_limit: Duration) -> Result<ProductId, ReadError> {
        let program = self.summary(self.defaults().program, time_limit).await?;
        let product = program.products[0].id.parse();
        product.map_err(|_| ReadError::Malformed(MalformedAnswer("an invalid product id")))
    }

    /// The programs from the last login, the default first. Each has at least one product. Empty before the first login.
    #[must_use]
    pub fn programs(&self) -> Vec<v1::ProgramSummary> {
        self.sessions().last_login().programs.clone()
    }

    /// A program's rules for this site, day by day for two weeks, to apply without a connection.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn rules(
        &self,
        program: ProgramId,
        time_limit: Duration,
    ) -> Result<v1::GetRulesResponse, ReadError> {
        let program = program.to_string();
        let request = v1::GetRulesRequest { program };
        self.read(request, RationClient::get_rules, time_limit)
            .await
    }

    /// The program with this id, or the default one. Logs in if none is known.
    async fn summary(
        &self,
        id: Option<ProgramId>,
        time_limit: Duration,
    ) -> Result<v1::ProgramSummary, ReadError> {
        if self.programs().is_empty() {
            self.log_in(time_limit).await.map_err(ReadError::Session)?;
        }
        let mut programs = self.programs().into_iter();
        let found = programs.find(|it| id.is_none_or(|id| it.id == id.as_str()));
        found.ok_or_else(|| {
            // An operator may be about to apply it, so the next call asks again.
            self.sessions().forget_login();
            let message = match id {
                Some(id) => format!("there is no program \"{id}\""),
                None => "the cluster has no program yet".to_owned(),
            };
            ReadError::Rejected(Rejection::new(ErrorReason::UnknownProgram, message))
        })
    }
}
