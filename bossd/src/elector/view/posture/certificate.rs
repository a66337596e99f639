//! Judges the certificates. Their end is known long before, and without a valid certificate a lost
//! connection cannot be restored. For the node that answers, this covers its certificate, its
//! authority and its files; for the other members, only their certificates.

use control::model::Status;

/// A certificate is reported when it ends in fewer days than this. That leaves enough time to issue
/// a new one, and is short enough that a certificate is not reported for half of its life.
pub const EXPIRES_SOON_DAYS: i64 = 30;

/// Returns why the node that answers cannot use the certificate files on its disk.
pub(super) fn files_unused(status: &Status) -> Option<String> {
    let why = status.certificate.as_ref()?.trouble.as_ref()?;
    Some(format!("{why}. The certificate that {} uses now stays in use", status.node))
}

/// A certificate that ends soon or has expired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateEnd {
    /// The member whose certificate it is, or `None` for the cluster's authority.
    pub member: Option<String>,
    /// The text for the operator.
    pub text: String,
}

/// Returns the certificates that end soon and do not renew themselves: this node's, its authority's,
/// then those of the other members.
#[must_use]
pub fn ends(status: &Status) -> Vec<CertificateEnd> {
    let renews = |node: &str| {
        let certificate = status.member(node).and_then(|member| member.certificate);
        certificate.is_some_and(|certificate| certificate.renews)
    };
    let end = |node: &str, days_left| {
        // One that has expired should have been renewed long before.
        let when = when(days_left).filter(|_| days_left < 0 || !renews(node))?;
        let text = format!(
            "the certificate of {node} {when}: run `bossctl ca renew {node}` where the authority \
             is, install the result on {node} as it says, and run `bossctl reload` there (or \
             restart bossd, if the certificate is a credential of the unit)"
        );
        Some(CertificateEnd { member: Some(node.to_owned()), text })
    };
    let certificate = status.certificate.as_ref();
    // A renewal does not help a certificate that outlasts its authority.
    let own = certificate.filter(|it| it.days_left <= it.authority_days_left);
    let own = own.and_then(|certificate| end(&status.node, certificate.days_left));
    let authority = certificate.and_then(|certificate| {
        let when = when(certificate.authority_days_left)?;
        let remedy = if certificate.authority_days_left < 0 {
            "replace it by hand, without step 2"
        } else {
            "run `bossctl ca replace` on the member that has it, or replace it by hand"
        };
        let text =
            format!("the authority of {} {when}: {remedy} (bossctl(8), AUTHORITY)", status.cluster);
        Some(CertificateEnd { member: None, text })
    });
    // A member reports the end of its authority if that comes first. This node's is named once.
    let of_authority = certificate.map(|certificate| certificate.authority_not_after_s);
    let others = status.members.iter().filter(|member| member.name != status.node);
    let others = others.filter_map(|member| {
        let certificate = member.certificate.filter(|it| Some(it.not_after_s) != of_authority)?;
        let mut end = end(&member.name, certificate.days_left)?;
        end.text.push_str(". If it has an earlier authority, do step 3 of AUTHORITY in bossctl(8)");
        Some(end)
    });
    own.into_iter().chain(authority).chain(others).collect()
}

/// Returns `None` while there is enough time.
fn when(days_left: i64) -> Option<String> {
    match days_left {
        EXPIRES_SOON_DAYS.. => None,
        2.. => Some(format!("expires in {days_left} days")),
        1 => Some("expires tomorrow".to_owned()),
        0 => Some("expires today".to_owned()),
        -1 => Some("has expired: a lost connection cannot be restored".to_owned()),
        _ => Some(format!(
            "has expired ({} days ago), if the clock is right: a lost connection cannot be restored",
            -days_left
        )),
    }
}

#[cfg(test)]
mod tests {
    use control::model::{Certificate, MemberCertificate};

    use super::*;

    fn told(certificate: Certificate) -> Vec<String> {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        status.certificate = Some(certificate);
        files_unused(&status)
            .into_iter()
            .chain(ends(&status).into_iter().map(|end| end.text))
            .collect()
    }

    fn lasting(days_left: i64, authority_days_left: i64) -> Certificate {
        let authority_not_after_s = authority_days_left * 86_400;
        Certificate {
            days_left,
            authority_days_left,
            authority_not_after_s,
            ..Certificate::default()
        }
    }

    #[test]
    fn a_certificate_expiry_is_reported_from_thirty_days_before() {
        assert!(told(lasting(30, 30)).is_empty());
        let soon = told(lasting(29, 3_000));
        assert!(soon[0].starts_with("the certificate of beta expires in 29 days"), "{soon:?}");
        assert!(soon[0].contains("bossctl ca renew beta"), "{soon:?}");
        assert!(told(lasting(0, 3_000))[0].contains("expires today"));
        assert!(told(lasting(-2, 3_000))[0].contains("has expired (2 days ago)"));
        let both = told(lasting(5, 6));
        assert!(both[1].starts_with("the authority of web expires in 6 days"), "{both:?}");
        let over = told(lasting(5, -1));
        assert!(over.len() == 1 && over[0].contains("without step 2"), "{over:?}");
    }

    #[test]
    fn the_expiry_of_another_members_certificate_is_reported() {
        let golden = include_str!("../../../../../control/tests/status.json");
        let mut status: Status = serde_json::from_str(golden).expect("the golden document");
        let mut told = |days_left, renews| {
            let certificate = MemberCertificate { not_after_s: 0, days_left, renews };
            status.members[0].certificate = Some(certificate);
            ends(&status).into_iter().map(|end| end.text).collect::<Vec<_>>()
        };
        assert!(told(3, true).is_empty(), "it renews itself");
        assert_eq!(told(-1, true).len(), 1, "it should have");
        let mut told = |days_left| told(days_left, false);
        assert!(told(30).is_empty());
        let soon = told(3);
        assert_eq!(soon.len(), 1, "{soon:?}");
        assert!(soon[0].starts_with("the certificate of alpha expires in 3 days"), "{soon:?}");
        assert!(soon[0].contains("install the result on alpha"), "{soon:?}");
        assert!(told(-40)[0].contains("has expired (40 days ago)"));
    }

    #[test]
    fn unusable_new_certificate_files_are_reported_while_the_old_ones_are_valid() {
        let trouble = Some("node.key: cannot be read: denied".to_owned());
        let told = told(Certificate { trouble, ..lasting(700, 3_000) });
        assert!(
            told[0].starts_with("node.key: cannot be read") && told[0].contains("stays in use")
        );
    }
}
