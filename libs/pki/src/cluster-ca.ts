/** The cluster's CA: during a rotation two roots count, the old one for trust and the new one for signing. */
import { EnxameError, nanosecondsPerMillisecond, remembered, type Cluster, type HeldTls } from '#libs/model';
import { issuerFacts } from './certificate-chain.js';
import { acceptNodeCertificate, nodeSigningRequest } from './cfssl.js';
import { notYetValid } from './clock-fault.js';
import { externalCasOf, type ExternalSigner } from './external-ca.js';
import type { CheckedRequest } from './certificate-request.js';
import { issueNodeCertificate, type CertifiedIdentity } from './node-certificate.js';
import type { RootCa } from './root-ca.js';

type ClusterCa = Pick<Cluster, 'rootCa' | 'rootRotation'>;

/** The root that nodes trust stays the old one until every certificate comes from the new one. */
export function signingCa({ rootCa, rootRotation }: ClusterCa): RootCa {
  return rootRotation ?? rootCa;
}

/**
 * Certifies a node as the cluster does it now: by an external CA where there is one for its root, else with the key
 * that the managers have. `unavailable` with the reason while no external CA signs.
 */
export async function certifyNode(options: {
  cluster: Pick<Cluster, 'rootCa' | 'rootRotation' | 'spec'>;
  /** Undefined: with the managers' key alone. */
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

/** Trusted root and issuer that every node of the cluster should have. Remembered: every node is compared with it. */
export const wantedTls = remembered(
  (cluster: Readonly<ClusterCa>): HeldTls => ({
    trustRootPem: cluster.rootCa.certificatePem,
    ...issuerFacts(signingCa(cluster).certificatePem),
  }),
);

export function hasIssuer(held: HeldTls | undefined, wanted: HeldTls): boolean {
  return held?.issuerPublicKey === wanted.issuerPublicKey && held.issuerSubject === wanted.issuerSubject;
}
