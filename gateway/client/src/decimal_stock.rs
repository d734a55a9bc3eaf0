//! Changes of the stock of a product with decimals. `ProductStock.decimal` has its exact figures.
//!
//! The caller keeps the request id of a change until it knows the outcome.

use std::{fmt, str::FromStr, time::Duration};

use quorate_proto::{
    ids::{ProductId, RequestId},
    quantity::{Amount, QuantityError},
    v1,
};

use crate::{error::WriteError, rpc::StockClient, terminal::Terminal};

/// An exact change of a quantity. Its text is a number such as `12.5`, `+12.5` or `-0.25`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delta {
    /// So much is added.
    More(Amount),
    /// So much is taken away.
    Less(Amount),
}

impl FromStr for Delta {
    type Err = QuantityError;

    fn from_str(text: &str) -> Result<Self, QuantityError> {
        match text.strip_prefix('-') {
            Some(size) => size.parse().map(Self::Less),
            None => text
                .strip_prefix('+')
                .unwrap_or(text)
                .parse()
                .map(Self::More),
        }
    }
}

impl fmt::Display for Delta {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::More(size) => write!(f, "{size}"),
            Self::Less(size) => write!(f, "-{size}"),
        }
    }
}

impl Terminal {
    /// As [`Terminal::receive_stock`], with decimals.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn receive_decimal_stock(
        &self,
        request_id: RequestId,
        product: ProductId,
        quantity: Amount,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::ReceiveStockRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            decimal_quantity: quantity.to_string(),
            ..Default::default()
        };
        self.write(request_id, request, StockClient::receive_stock, time_limit)
            .await
    }

    /// As [`Terminal::adjust_stock`], with decimals.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn adjust_decimal_stock(
        &self,
        request_id: RequestId,
        product: ProductId,
        delta: Delta,
        reason: v1::AdjustmentReason,
        note: &str,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::AdjustStockRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            decimal_delta: delta.to_string(),
            reason: reason.into(),
            note: note.to_owned(),
            ..Default::default()
        };
        self.write(request_id, request, StockClient::adjust_stock, time_limit)
            .await
    }

    /// As [`Terminal::set_held`], with decimals.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn set_decimal_held(
        &self,
        request_id: RequestId,
        product: ProductId,
        held: Amount,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::SetHeldRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            decimal_held: held.to_string(),
            ..Default::default()
        };
        self.write(request_id, request, StockClient::set_held, time_limit)
            .await
    }

    /// As [`Terminal::change_held`], with decimals.
    ///
    /// # Errors
    /// See [`WriteError`].
    pub async fn change_decimal_held(
        &self,
        request_id: RequestId,
        product: ProductId,
        delta: Delta,
        time_limit: Duration,
    ) -> Result<v1::StockResponse, WriteError> {
        let request = v1::ChangeHeldRequest {
            request_id: request_id.to_string(),
            product: product.to_string(),
            decimal_delta: delta.to_string(),
            ..Default::default()
        };
        self.write(request_id, request, StockClient::change_held, time_limit)
            .await
    }
}
