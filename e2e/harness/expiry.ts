/** Creates expired certificates for a cluster whose root key the test holds. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  checkCertificateRequest,
  createCertificateRequest,
  createRootCa,
  issueNodeCertificate,
  readNodeIdentity,
  writeNodeIdentity,
  type RootCa,
} from '#libs/pki';
import type { TestCluster } from './cluster.js';

const dayMs = 24 * 3_600_000;

/** Rotates the cluster to a root that was created `ageDays` ago, and returns that root with its key. */
export async function rotateToOldRoot(cluster: TestCluster, ageDays: number): Promise<RootCa> {
  const root = await createRootCa({ nowMs: Date.now() - ageDays * dayMs });
  const certificate = join(cluster.stateDir, 'ca.pem');
  const key = join(cluster.stateDir, 'ca.key');
  writeFileSync(certificate, root.certificatePem);
  writeFileSync(key, root.keyPem, { mode: 0o600 });
  await cluster.docker(['swarm', 'ca', '--rotate', '--quiet', '--ca-cert', certificate, '--ca-key', key]);
  return root;
}

/** Replaces the node's certificate on disk with one issued `ageDays` ago. Certificates are valid for 90 days. */
export async function expireIdentity(stateDir: string, root: RootCa, ageDays: number): Promise<void> {
  const { keyPem, requestPem } = await createCertificateRequest();
  const certificatePem = await issueNodeCertificate({
    ca: root,
    request: await checkCertificateRequest(requestPem),
    identity: readNodeIdentity(stateDir)!.identity,
    nowMs: Date.now() - ageDays * dayMs,
  });
  writeNodeIdentity(stateDir, { keyPem, certificatePem, rootCertificatePem: root.certificatePem });
}
