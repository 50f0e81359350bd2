/**
 * Fetches the number that a task reports for `enxame.scale.url`. Whoever may deploy chooses the port and the path, so the request
 * must reach nothing but the task: the address is the container's own, and redirects are not followed.
 */
import type { ContainerNetwork } from '#libs/runtime';
import { get } from 'node:http';

export interface NumberQuestion {
  host: string;
  port: number;
  path: string;
  /** The node's link-local address. Connections from there go to containers even if the site uses the same addresses. */
  localAddress: string;
  timeoutMs?: number;
}

const answerBytesMax = 1_000;

/** An address of the container that the node routes to it. One that the node has too would lead to the node. */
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

/** Errors never quote the answer, because viewers can read them. */
export function fetchNumber({ timeoutMs = 2_000, ...target }: NumberQuestion): Promise<number> {
  return new Promise((resolve, reject) => {
    const fail = (reason: string): void => {
      reject(new Error(reason));
      request.destroy();
    };
    const request = get({ ...target, agent: false }, (response) => {
      if (response.statusCode !== 200) return fail(`status ${response.statusCode}`);
      let text = '';
      response.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
        if (text.length > answerBytesMax) fail('the answer is too long to be a number');
      });
      response.on('error', () => fail('the connection was closed'));
      response.on('end', () => {
        const value = /^\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text.trim()) ? Number(text.trim()) : Number.NaN;
        if (Number.isFinite(value)) resolve(value);
        else fail('the answer must be a plain number, 0 or more');
      });
    });
    const timer = setTimeout(() => fail(`no answer within ${timeoutMs / 1000} s`), timeoutMs);
    request.on('error', (error: NodeJS.ErrnoException) => fail(error.code ?? error.message));
    request.on('close', () => clearTimeout(timer));
  });
}
