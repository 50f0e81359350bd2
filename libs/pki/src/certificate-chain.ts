/**
 * Certificate chains of nodes: during a rotation of the root, and after it, a node also shows the new root's key certified
 * by the old root, so that peers that trust either root can verify it.
 */
import { EnxameError, type HeldTls } from '#libs/model';
import { X509Certificate } from 'node:crypto';
import { subjectAndKeyOf } from './der.js';

const certificatePattern = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----\n?/g;

/** Every certificate of a text, each as PEM. */
export function certificatesIn(pem: string): string[] {
  return pem.match(certificatePattern) ?? [];
}

/** The certificate that signed the first one of the chain: one of the chain, or the root. `unauthorized` without. */
export function issuerIn(chainPem: string, rootCertificatePem: string): string {
  const [leafPem, ...intermediates] = certificatesIn(chainPem);
  if (leafPem === undefined) throw new EnxameError('unauthorized', 'node certificate: missing');
  const leaf = new X509Certificate(leafPem);
  const root = new X509Certificate(rootCertificatePem);
  if (hasSigned(root, leaf)) return rootCertificatePem;
  const issuer = intermediates.find((pem) => {
    const certificate = new X509Certificate(pem);
    return certificate.ca && hasSigned(certificate, leaf) && hasSigned(root, certificate);
  });
  if (issuer !== undefined) return issuer;
  throw new EnxameError(
    'unauthorized',
    "node certificate: it was not signed by the cluster's root certificate",
  );
}

function hasSigned(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** Certificates that a node has on disk. */
type Held = { certificatePem: string; rootCertificatePem: string };

/** True for a node that trusts the root of before, and has its certificate of the next one. */
export function isBetweenRoots(held: Held): boolean {
  return issuerIn(held.certificatePem, held.rootCertificatePem) !== held.rootCertificatePem;
}

/** True for the root that issued this node's certificate: the one it trusts has certified the key, whoever shows it now. */
export function isOwnIssuer(rootCertificatePem: string, held: Held): boolean {
  const root = new X509Certificate(rootCertificatePem);
  const { issuerSubject, issuerPublicKey } = heldTls(held);
  const facts = issuerFacts(rootCertificatePem);
  return (
    facts.issuerSubject === issuerSubject &&
    facts.issuerPublicKey === issuerPublicKey &&
    hasSigned(root, root)
  );
}

/** The root that a node trusts, and the issuer of its certificate. */
export function heldTls(pems: Held): HeldTls {
  const issuer = issuerIn(pems.certificatePem, pems.rootCertificatePem);
  return { trustRootPem: pems.rootCertificatePem, ...issuerFacts(issuer) };
}

/** How an issuer is told from another one: by subject and key, both in base64. */
export function issuerFacts(certificatePem: string): Omit<HeldTls, 'trustRootPem'> {
  const { subject, publicKey } = subjectAndKeyOf(certificatePem);
  return { issuerSubject: subject.toString('base64'), issuerPublicKey: publicKey.toString('base64') };
}
