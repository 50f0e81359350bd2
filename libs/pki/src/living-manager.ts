/** Whether a cluster lives: one of its managers answers, by its certificate. Nothing is sent, and no certificate shown. */
import { splitHostPort, type ClusterId } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'node:tls';
import { identityFromSubject, type CertifiedIdentity } from './node-certificate.js';

const attemptsMax = 3;
const answerWaitMs = 1_500;
const againMs = 300;

/** The first of these addresses (host:port) that a manager of the cluster answers at. Takes 5 s at most. */
export async function findLivingManager(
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

/** The node that answers at a cluster port or an engine port, if any does. */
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

/** The certificate is not verified: the cluster may have another root since, and a false alarm costs a question. */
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
