/**
 * Fetches the number that a task reports for `enxame.scale.url`. Anyone who may deploy chooses the port and the path,
 * so the request must be able to reach only the task: the address is the container's own, and redirects are not
 * followed.
 */
import { readBytes, send } from '#libs/http';
import type { ContainerNetwork } from '#libs/runtime';

export interface NumberQuestion {
  host: string;
  port: number;
  path: string;
  /** The node's link-local address. Connections from there go to containers even if the site uses the same addresses. */
  localAddress: string;
  timeoutMs?: number;
}

const answerBytesMax = 1_000;

/**
 * Returns a container address that the node routes to the container. An address that the node also has is skipped,
 * because it would reach the node itself.
 */
export function taskAddressOf(
  { interfaces }: ContainerNetwork,
  isOfNode: (address: string) => boolean,
): string {
  const own = interfaces.find(
    ({ address, parent, plugin, isIpv6Only }) =>
      !parent && !plugin && !isIpv6Only && /^(?!0\.|127\.)\d/.test(address) && !isOfNode(address),
  );
  if (own === undefined) throw new Error('the task has no address that its node can reach');
  return own.address;
}

/** Errors never quote the task's response, because users with the viewer role can read them. */
export async function fetchNumber({ timeoutMs = 2_000, ...target }: NumberQuestion): Promise<number> {
  const response = await send({ ...target, timeoutMs }).catch((error: NodeJS.ErrnoException) => {
    throw new Error(error.code ?? error.message);
  });
  if (response.statusCode !== 200) {
    response.destroy();
    throw new Error(`status ${response.statusCode}`);
  }
  const bytes = await readBytes(response, answerBytesMax).catch((error: NodeJS.ErrnoException) => {
    throw error.code === undefined ? error : new Error('the connection was closed');
  });
  if (bytes === undefined) throw new Error('the answer is too long to be a number');
  const text = bytes.toString().trim();
  if (/^\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) && Number.isFinite(Number(text))) return Number(text);
  throw new Error('the answer must be a plain number, 0 or more');
}
