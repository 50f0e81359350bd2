/**
 * Finds out whether a cluster is still running, by looking for one of its managers' certificates in a TLS handshake.
 * Sends no data and no client certificate.
 */
import { splitHostPort, type ClusterId } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { identityFromSubject, type CertifiedIdentity } from './node-certificate.js';

const attemptsMax = 3;
const answerWaitMs = 1_500;
const againMs = 300;

/**
 * Returns the first of these addresses (host:port) at which a manager of the cluster responds. Takes about 5 s at most.
 */
export async function findRunningManager(
  addresses: readonly string[],
  clusterId: ClusterId,
): Promise<string | undefined> {
  const found = await Promise.all(
    addresses.map(async (address) => ((await isManagerOf(address, clusterId)) ? address : undefined)),
  );
  return found.find((address) => address !== undefined);
}

async function isManagerOf(address: string, clusterId: ClusterId): Promise<boolean> {
  const holder = await findNodeAt(address);
  return holder?.role === 'manager' && holder.clusterId === clusterId;
}

/** Returns the identity of the node that responds at a cluster port or an engine port, if any. */
export async function findNodeAt(address: string): Promise<CertifiedIdentity | undefined> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await holderAt(address);
    } catch {
      if (attempt === attemptsMax) return undefined;
      await sleep(againMs);
    }
  }
}

/**
 * Returns the identity in the certificate that the address presents. It is not verified, because the cluster may have
 * rotated its root. A false match only makes the caller more cautious: a restore then needs `--take-over`, for example.
 */
function holderAt(address: string): Promise<CertifiedIdentity | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      ...splitHostPort(address),
      ALPNProtocols: ['h2', 'http/1.1'],
      rejectUnauthorized: false,
      timeout: answerWaitMs,
    });
    socket.once('secureConnect', () => {
      const { subject } = socket.getPeerCertificate();
      socket.destroy();
      resolve(subject === undefined ? undefined : identityFromSubject(subject));
    });
    socket.once('timeout', () => socket.destroy(new Error(`${address} does not answer`)));
    socket.once('error', reject);
  });
}
