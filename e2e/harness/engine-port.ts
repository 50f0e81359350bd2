/** Sends requests to the engine port of a test cluster's node, using another node's certificate. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { readNodeIdentity, type NodeIdentity } from '#libs/pki';
import type { TestCluster } from './cluster.js';

export function identityOf(cluster: TestCluster, node: number): NodeIdentity {
  const identity = readNodeIdentity(`${cluster.stateDir}/node-${node}`);
  if (identity === undefined) throw new Error(`node ${node} has no certificate`);
  return identity;
}

export interface EngineRequest {
  as: NodeIdentity;
  node: number;
  path: string;
  /** If set, the request is a POST. */
  body?: object;
}

/** Resolves as soon as the response headers arrive. */
export async function openEnginePort(
  cluster: TestCluster,
  { as, node, path, body }: EngineRequest,
): Promise<IncomingMessage> {
  const call = request({
    host: cluster.addressOf(node),
    port: 2378,
    path,
    agent: false,
    servername: identityOf(cluster, node).identity.nodeId,
    ca: as.rootCertificatePem,
    cert: as.certificatePem,
    key: as.keyPem,
    ...(body && { method: 'POST', headers: { 'content-type': 'application/json' } }),
  });
  call.end(body && JSON.stringify(body));
  const [response] = (await once(call, 'response')) as [IncomingMessage];
  call.on('error', () => undefined);
  return response.on('error', () => undefined);
}

export async function engineStatus(cluster: TestCluster, asked: EngineRequest): Promise<number | undefined> {
  const response = await openEnginePort(cluster, asked);
  response.destroy();
  return response.statusCode;
}
