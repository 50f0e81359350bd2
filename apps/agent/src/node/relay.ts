/** Lets a manager's node reach another one through a third, while the link between the two is broken. TLS ends at the two. */
import { connectTo, type Route } from '#libs/docker-api';
import { upgrade } from '#libs/http';
import { EnxameError, joinHostPort, relayPath, splitHostPort } from '#libs/model';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterAccess, ManagerPeer } from './cluster-access.js';

type Identity = NonNullable<ClusterAccess['identity']>;

export const directWaitMs = 1_500;
const relayedWaitMs = 3_000;
const connectWaitMs = 5_000;

/** Connects only to the cluster ports and engine ports of the managers. */
export function relayRoute(managers: () => readonly ManagerPeer[]): Route {
  return {
    method: 'POST',
    path: relayPath,
    async handler(request, response) {
      const { to } = ((await request.json()) ?? {}) as { to?: unknown };
      const target = managers()
        .flatMap(({ address, enginePort }) =>
          enginePort ? [address, joinHostPort(splitHostPort(address).host, enginePort)] : address,
        )
        .find((address) => address === to);
      if (target === undefined) throw new EnxameError('not-found', 'no manager has that address');
      const onward = await connectTo(splitHostPort(target), directWaitMs);
      splice(response.hijack('application/vnd.docker.raw-stream'), onward);
    },
  };
}

export function splice(one: Duplex, other: Duplex): void {
  const end = (): void => [one, other].forEach((each) => each.destroy());
  for (const each of [one, other]) each.on('error', end).once('close', end);
  if (one.destroyed || other.destroyed) end();
  else one.pipe(other).pipe(one);
}

const tlsTo = (
  servername: string,
  { rootCertificatePem: ca, certificatePem: cert, keyPem: key }: Identity,
) => ({ ca, cert, key, servername });

export async function openTunnel(identity: Identity, via: ManagerPeer, to: string): Promise<Socket> {
  const { host } = splitHostPort(via.address);
  const connection = await connectTo(
    { host, port: via.enginePort!, tls: tlsTo(via.nodeId, identity) },
    relayedWaitMs,
  );
  const refusal = await upgrade(connection, { path: relayPath, json: { to }, timeoutMs: relayedWaitMs });
  if (refusal !== undefined) throw new EnxameError('unavailable', refusal.text);
  return connection;
}

/** Connects to a node's engine port. The direct way gets a head start, and its error is thrown if no way works. */
export async function connectByAnyWay(
  cluster: ClusterAccess,
  { nodeId, host, port }: { nodeId: string; host: string; port: number },
): Promise<Socket> {
  // A node has an identity once its engine port is open.
  const identity = cluster.identity!;
  const connect = (tunnel?: Socket): Promise<Socket> =>
    connectTo({ host, port, tls: { ...tlsTo(nodeId, identity), tunnel } }, connectWaitMs);
  const [direct, managers] = [connect(), cluster.fellowManagers()];
  const early = await Promise.race([
    direct.catch(() => undefined),
    sleep(directWaitMs, undefined, { ref: false }),
  ]);
  if (early !== undefined || !managers.some((each) => each.nodeId === nodeId)) return direct;
  const relayed = managers
    .filter((via) => via.enginePort && via.nodeId !== nodeId)
    .map((via) => openTunnel(identity, via, joinHostPort(host, port)).then(connect));
  const first = await Promise.any([direct, ...relayed]).catch(() => direct);
  for (const way of [direct, ...relayed])
    way.then(
      (socket) => socket === first || socket.destroy(),
      () => way === direct && cluster.suspectLinks?.(),
    );
  return first;
}
