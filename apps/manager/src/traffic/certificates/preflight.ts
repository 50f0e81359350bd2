/** Checks that run before an order, because failed validations count against the CA's rate limits. */
import { readText, send } from '#libs/http';
import { httpChallengePath, tlsChallengeProtocol, type Challenge, type ClusterView } from '#libs/model';
import { X509Certificate } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from 'node:tls';
import { gatewayNodes } from '../gateway/gateway-nodes.js';

const probeMsMax = 2_000;
const gatewayWaitMsMax = 15_000;
/** All gateways get a challenge in the same round, so a sample will do. */
const probedGatewaysMax = 10;

export interface Lookup {
  /** Sorted and joined, for comparing. */
  addresses: string;
  /** Why no address was found. */
  problem?: string;
}

/** Like the CA, this ignores /etc/hosts. */
export async function lookUp(name: string, server: string | undefined): Promise<Lookup> {
  const resolver = new Resolver({ timeout: 2_000, tries: 2 });
  if (server !== undefined) resolver.setServers([server]);
  const results = await Promise.allSettled([resolver.resolve4(name), resolver.resolve6(name)]);
  const addresses = results
    .flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
    .sort()
    .join();
  if (addresses !== '') return { addresses };
  const code = results[0].status === 'rejected' ? (results[0].reason as { code: string }).code : 'ENODATA';
  const advice = ['ENOTFOUND', 'ENODATA'].includes(code)
    ? 'Add a DNS record that points to the gateways'
    : `The DNS lookup failed with error ${code}`;
  return { addresses, problem: `no certificate was ordered, because ${name} does not resolve. ${advice}` };
}

/**
 * Addresses of the gateways that listen on the port, or that have not reported yet. A cluster's first route starts all gateways
 * and the first order at once, and the CA may reach the slowest gateway.
 */
export function gatewaysToAwait(view: Pick<ClusterView, 'nodes'>, port: number): string[] {
  return gatewayNodes(view)
    .filter(({ status }) => status.state !== 'down')
    .filter(({ description: { gateway } }) => gateway === undefined || gateway.ports.includes(port))
    .map(({ status }) => status.address);
}

/** Waits until the gateways answer the challenge. Gives up silently: a firewall between nodes need not stop the CA. */
export async function untilAnswered(
  name: string,
  challenge: Challenge,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const deadlineMs = performance.now() + gatewayWaitMsMax;
  const wait = async (address: string): Promise<void> => {
    while (!(await answers(address, name, challenge).catch(() => false)) && performance.now() < deadlineMs)
      await delay(200, undefined, { signal });
  };
  await Promise.all(addresses.slice(0, probedGatewaysMax).map(wait));
}

async function answers(host: string, name: string, challenge: Challenge): Promise<boolean> {
  if (challenge.type === 'http-01') {
    const { token, keyAuthorization } = challenge;
    const response = await send({
      host,
      path: httpChallengePath + token,
      headers: { host: name },
      timeoutMs: probeMsMax,
    });
    return (await readText(response, keyAuthorization.length)) === keyAuthorization;
  }
  // The certificate is self-signed, so it is compared instead of verified.
  const socket = connect({
    host,
    port: 443,
    servername: name,
    ALPNProtocols: [tlsChallengeProtocol],
    rejectUnauthorized: false,
  });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(probeMsMax) });
    return socket.getPeerX509Certificate()?.raw.equals(new X509Certificate(challenge.pem).raw) === true;
  } finally {
    socket.on('error', () => undefined).destroy();
  }
}
