/**
 * Certificate chains of nodes. During and after a root rotation, a node also presents the new root cross-signed by the
 * old one, so that peers that trust either root can verify the node.
 */
import { EnxameError, type HeldTls } from '#libs/model';
import { X509Certificate } from 'node:crypto';
import { subjectAndKeyOf } from './der.js';

const certificatePattern = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----\n?/g;

/** Returns every PEM certificate in the text. */
export function certificatesIn(pem: string): string[] {
  return pem.match(certificatePattern) ?? [];
}

/**
 * Returns the certificate that signed the chain's first certificate: an intermediate from the chain, or the root.
 * Throws `unauthorized` if the chain does not lead to the root.
 */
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

/** True if the node still trusts the old root, but its certificate was issued by the new one. */
export function isBetweenRoots(held: Held): boolean {
  return issuerIn(held.certificatePem, held.rootCertificatePem) !== held.rootCertificatePem;
}

/**
 * True if this self-signed root has the subject and key of the issuer of the node's certificate. The node's trusted
 * root has already certified that key, so it does not matter who sent the new root.
 */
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

/** Returns the subject and public key that identify an issuer, both in base64. */
export function issuerFacts(certificatePem: string): Omit<HeldTls, 'trustRootPem'> {
  const { subject, publicKey } = subjectAndKeyOf(certificatePem);
  return { issuerSubject: subject.toString('base64'), issuerPublicKey: publicKey.toString('base64') };
}
