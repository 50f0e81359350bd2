/** Distinguishes a machine that is off from one whose node has stopped, because the two need different advice. */
import type { GatheredHealth, Node } from '#libs/model';
import { connect } from 'node:net';

const connectWaitMs = 2_000;

/** Undefined if the node's engine port accepts connections, or is unknown. */
export function probeSilentNode({ status }: Pick<Node, 'status'>): Promise<GatheredHealth['silence']> {
  const { address: host, enginePort: port } = status;
  if (port === undefined) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectWaitMs });
    const finish = (result: GatheredHealth['silence']): void => {
      socket.destroy();
      resolve(result);
    };
    socket.once('connect', () => finish(undefined));
    socket.once('timeout', () => finish('unreachable'));
    socket.once('error', ({ code }: NodeJS.ErrnoException) =>
      finish(code === 'ECONNREFUSED' ? 'stopped' : 'unreachable'),
    );
  });
}
