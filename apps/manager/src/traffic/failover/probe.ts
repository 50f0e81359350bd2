/** Asks a gateway for its health path, as a load balancer would. */
import { healthPath } from '#libs/gateway';
import { send } from '#libs/http';
import { describeError, type Node } from '#libs/model';

export const probeMsMax = 1_900;

/** Resolves with the reason if the gateway is not healthy. Never rejects. */
export async function probeGateway({ status, description }: Readonly<Node>): Promise<string | undefined> {
  // Fail a node that is down without probing it. Its HAProxy may still answer, but no longer learns where tasks run.
  if (status.state === 'down') return 'the node is down';
  const port = [443, 80].find((each) => description.gateway?.ports.includes(each));
  if (port === undefined) return 'it does not listen';
  try {
    const response = await send({
      protocol: port === 443 ? 'https:' : 'http:',
      host: status.address,
      port,
      path: healthPath,
      // Skip verification: no certificate names a node's address, and nothing secret is sent.
      rejectUnauthorized: false,
      timeoutMs: probeMsMax,
    });
    response.on('error', () => undefined).resume();
    return response.statusCode === 200 ? undefined : `its health path returns ${response.statusCode}`;
  } catch (error) {
    return `port ${port}: ${describeError(error)}`;
  }
}
