//! The elector's handle to the tokens, which the executor keeps. It knows their public keys and
//! names, and forwards orders.

use control::interface::Refusal;
use election::Span;

use crate::elector::executor_orders::ExecutorOrders;
use crate::ipc::tokens::{KnownToken, TokenKey, TokenOrder, TokenResult};

/// The known tokens include those that are used or expired.
pub type Tokens = ExecutorOrders<TokenOrder, TokenResult, KnownToken>;

impl Tokens {
    pub fn find(&self, key: &TokenKey) -> Option<KnownToken> {
        self.known().iter().find(|token| token.key == *key).cloned()
    }

    /// Has the executor carry out an order.
    pub async fn order(&self, order: TokenOrder) -> Result<TokenResult, Refusal> {
        let late = |patience: Span| {
            format!(
                "the main process of bossd has not answered within {patience}: look at the disk that \
                 has the directory of the authority"
            )
        };
        self.give(order, late).await
    }
}
