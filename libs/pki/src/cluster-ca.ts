/** The cluster's CA. During a rotation there are two roots: nodes trust the old one, and the new one signs. */
import { EnxameError, nanosecondsPerMillisecond, memoized, type Cluster, type HeldTls } from '#libs/model';
import { issuerFacts } from './certificate-chain.js';
import { acceptNodeCertificate, nodeSigningRequest } from './cfssl.js';
import { notYetValid } from './clock-fault.js';
import { externalCasOf, type ExternalSigner } from './external-ca.js';
import type { CheckedRequest } from './certificate-request.js';
import { issueNodeCertificate, type CertifiedIdentity } from './node-certificate.js';
import type { RootCa } from './root-ca.js';

type ClusterCa = Pick<Cluster, 'rootCa' | 'rootRotation'>;

/**
 * Returns the root that signs. Nodes keep trusting the old root until all certificates have been issued by the new one.
 */
export function signingCa({ rootCa, rootRotation }: ClusterCa): RootCa {
  return rootRotation ?? rootCa;
}

/**
 * Issues a node certificate. Uses an external CA if one is configured for the signing root, and otherwise the managers'
 * key. Throws `unavailable` with the reason if no external CA signs it.
 */
export async function certifyNode(options: {
  cluster: Pick<Cluster, 'rootCa' | 'rootRotation' | 'spec'>;
  /** If undefined, only the managers' key is used. */
  signer: ExternalSigner | undefined;
  request: CheckedRequest;
  identity: CertifiedIdentity;
  nowMs: number;
}): Promise<string> {
  const { cluster, signer, request, identity, nowMs } = options;
  const ca = signingCa(cluster);
  const fault = notYetValid("the cluster's root certificate", ca.certificatePem, nowMs);
  if (fault !== undefined)
    throw new EnxameError('unavailable', `this manager cannot issue certificates: ${fault}`);
  const external = externalCasOf(ca, cluster);
  if (external.length > 0 && signer !== undefined) {
    const asked = nodeSigningRequest(request.requestPem, identity);
    return signer.sign(external, ca, asked, (certificatePem) =>
      acceptNodeCertificate(certificatePem, { ca, request, identity, nowMs }),
    );
  }
  if (ca.keyPem === '') {
    throw new EnxameError(
      'unavailable',
      'cannot sign certificates: the managers do not have the private key of the root CA, and no external CA is configured',
    );
  }
  const expiry = cluster.spec.CAConfig?.NodeCertExpiry;
  const life = expiry ? { lifeMs: expiry / nanosecondsPerMillisecond } : {};
  return issueNodeCertificate({ ca, request, identity, nowMs, ...life });
}

/**
 * Returns the trusted root and the issuer that every node should have. Memoized, because every node is compared with
 * the result.
 */
export const wantedTls = memoized(
  (cluster: Readonly<ClusterCa>): HeldTls => ({
    trustRootPem: cluster.rootCa.certificatePem,
    ...issuerFacts(signingCa(cluster).certificatePem),
  }),
);

export function hasIssuer(held: HeldTls | undefined, wanted: HeldTls): boolean {
  return held?.issuerPublicKey === wanted.issuerPublicKey && held.issuerSubject === wanted.issuerSubject;
}
