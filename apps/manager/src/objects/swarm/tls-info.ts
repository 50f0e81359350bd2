/** Docker's TLSInfo: the trusted root certificate, and the issuer's subject and public key. */
import type { HeldTls } from '#libs/model';

export function presentTls(tls: HeldTls | undefined): Record<string, unknown> {
  if (tls === undefined) return {};
  return {
    TrustRoot: tls.trustRootPem,
    CertIssuerSubject: tls.issuerSubject,
    CertIssuerPublicKey: tls.issuerPublicKey,
  };
}
