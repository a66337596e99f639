//! Tells when the record has a signature of the new authority, while the old one is replaced. The wait
//! begins when all servers have renewed their certificates. Only a request that is sent after that counts:
//! a server with an old certificate may have written since an earlier one was carried out.

use crate::tls::AuthorityId;

#[derive(Default)]
pub(super) struct SignatureWait {
    awaited: Option<AuthorityId>,
    /// The last request, if it was sent since the wait began.
    request: Option<u64>,
    seen: Option<AuthorityId>,
}

impl SignatureWait {
    /// Returns whether a signature of this authority was seen. The first call for it begins the wait.
    pub(super) fn is_over(&mut self, issuer: AuthorityId) -> bool {
        if self.awaited != Some(issuer) {
            *self = Self { awaited: Some(issuer), ..Self::default() };
        }
        self.seen == Some(issuer)
    }

    pub(super) fn sent(&mut self, request: u64) {
        self.request = Some(request);
    }

    /// This request has read or written a record with a signature of `issuer`.
    pub(super) fn answered(&mut self, request: u64, issuer: AuthorityId) {
        if self.request == Some(request) {
            self.seen = Some(issuer);
        }
    }
}
