//! A certificate authority for tests.

use crate::net::tls::Certificates;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, date_time_ymd};

pub(super) struct Authority {
    pem: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub(super) fn new() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        Authority { pem: params.self_signed(&key).unwrap().pem(), issuer: Issuer::new(params, key) }
    }

    /// Returns a new key with a valid certificate.
    pub(super) fn issue(&self) -> Certificates {
        self.issue_with(|_| {})
    }

    pub(super) fn issue_with(&self, change: fn(&mut CertificateParams)) -> Certificates {
        let (key, mut params) = (KeyPair::generate().unwrap(), CertificateParams::new(["app".into()]).unwrap());
        change(&mut params);
        let cert = params.signed_by(&key, &self.issuer).unwrap().pem();
        let [cert, key, ca] = [cert, key.serialize_pem(), self.pem.clone()].map(|pem| pem.trim_end().into());
        Certificates { cert, key, ca }
    }
}

pub(super) fn expired(params: &mut CertificateParams) {
    params.not_after = date_time_ymd(2000, 1, 1);
}

pub(super) fn not_valid_yet(params: &mut CertificateParams) {
    params.not_before = date_time_ymd(3000, 1, 1);
}

pub(super) fn only_for_servers(params: &mut CertificateParams) {
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ServerAuth];
}

pub(super) fn only_for_clients(params: &mut CertificateParams) {
    params.extended_key_usages = vec![rcgen::ExtendedKeyUsagePurpose::ClientAuth];
}
