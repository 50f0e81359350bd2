/** Collects the facts that `enxame status` evaluates, from a node and, through it, from the cluster. */
import { messageOf, type AlertMute } from '#libs/api-client';
import { nodeSocket, productName } from '#libs/configuration';
import { clusterHealth, nodeHealth, type ClusterHealth, type NodeHealth } from '#libs/model';
import { readCluster, type Facts, type Info, type NoNodeFacts } from '#libs/status';
import { existsSync, readdirSync } from 'node:fs';
import { runRoot } from '../dev/layout.js';
import { callEndpoint, unreachable } from '../endpoint/call-endpoint.js';
import type { Endpoint } from '../endpoint/endpoint.js';
import { isClientOnly } from '../node/client-only.js';
import { UserError } from '../user-error.js';
import type { BackupState } from './volume-backup-lines.js';

/** Long, because `enxame check` waits for ports that do not respond. */
const answerWaitMs = 90_000;
const firstAnswerWaitMs = 30_000;
const unitFiles = ['/usr/lib/systemd/system/enxame.service', '/etc/systemd/system/enxame.service'];

interface Version {
  Platform?: { Name: string };
  Components?: { Name: string; Version: string }[];
}

/** With `isCheck`, the paths between the nodes are tested now. A large cluster tests only a sample. */
export async function readFacts(endpoint: Endpoint, isCheck = false): Promise<Facts> {
  const socket = endpoint.host.replace(/^unix:\/\//, '');
  const isLocal = socket !== endpoint.host;
  let version: Version;
  try {
    version = await read<Version>(endpoint, '/version');
  } catch (error) {
    if (!isLocal) throw unreachable(endpoint, error);
    if (isClientOnly() && socket === nodeSocket && !existsSync(socket))
      throw new UserError(
        'no Docker context is selected. Run "docker context use NAME", or set DOCKER_CONTEXT or DOCKER_HOST.',
      );
    const { code } = error as NodeJS.ErrnoException;
    return absent(socket, code === 'EACCES' || code === 'EPERM' ? 'forbidden' : 'silent');
  }
  const product = version.Components?.find(({ Name }) => Name === productName.toLowerCase());
  if (product === undefined && !isLocal)
    throw new UserError(`${endpoint.host} is another container engine, not Enxame. See: docker context ls`);
  if (product === undefined) return absent(socket, 'other-engine');
  const info = await read<Info>(endpoint, '/info');
  // A manager that was removed while it was off gets no answers from the others, and would report a lost quorum.
  if (info.Swarm.ControlAvailable && !info.Swarm.Error.includes('the cluster refuses this node')) {
    const health = await tryRead<ClusterHealth>(
      endpoint,
      isCheck ? `${clusterHealth}?check=1` : clusterHealth,
    );
    if (health) return readCluster((path) => tryRead(endpoint, path), info, health, isCheck);
  }
  const health = await tryRead<NodeHealth>(endpoint, nodeHealth);
  const { LocalNodeState, Error: fault, RemoteManagers, ControlAvailable } = info.Swarm;
  const state = ControlAvailable ? 'pending' : LocalNodeState;
  const error = fault || (ControlAvailable ? 'its manager is not responding' : '');
  return {
    kind: 'node',
    nowMs: Date.parse(info.SystemTime),
    name: info.Name,
    ...(endpoint.host.startsWith('ssh://') && { sshHost: new URL(endpoint.host).hostname }),
    version: product.Version,
    state,
    ...(error === '' ? {} : { error }),
    managers: (RemoteManagers ?? []).map(({ Addr }) => Addr),
    ...(health && { health }),
    warnings: info.Warnings ?? [],
  };
}

/** The volumes in use that have a schedule or a backup. */
export async function readVolumeBackups(endpoint: Endpoint): Promise<BackupState[]> {
  const { volumes = [] } =
    (await tryRead<{ volumes: BackupState[] }>(endpoint, '/enxame/v1/volume-backups')) ?? {};
  return volumes.filter(
    ({ services, schedule, lastBackup }) => services.length > 0 && (schedule ?? lastBackup),
  );
}

export async function readMutes(endpoint: Endpoint): Promise<AlertMute[]> {
  return (await tryRead<{ mutes: AlertMute[] }>(endpoint, '/enxame/v1/alerts'))?.mutes ?? [];
}

function absent(socket: string, reason: NoNodeFacts['reason']): NoNodeFacts {
  const clusters = existsSync(runRoot) ? readdirSync(runRoot) : [];
  return {
    kind: 'none',
    socket,
    reason,
    hasService: unitFiles.some((file) => existsSync(file)),
    localClusters: clusters
      .map((name) => `${runRoot}/${name}/node-1.sock`)
      .filter((path) => existsSync(path)),
  };
}

async function read<T>(endpoint: Endpoint, path: string): Promise<T> {
  const { status, body } = await callEndpoint(endpoint, {
    method: 'GET',
    path,
    timeoutMs: firstAnswerWaitMs,
  });
  if (status !== 200) throw new UserError(`GET ${path} failed with status ${status}: ${body}`);
  return JSON.parse(body) as T;
}

/** Undefined if the node cannot answer now. */
async function tryRead<T>(endpoint: Endpoint, path: string): Promise<T | undefined> {
  const { status, body } = await callEndpoint(endpoint, { method: 'GET', path, timeoutMs: answerWaitMs });
  if (status === 403 && path.startsWith(clusterHealth))
    throw new UserError(
      `${messageOf(body).replace(/GET \S+/, 'this command')}. To check a service: enxame why SERVICE`,
    );
  return status === 200 ? (JSON.parse(body) as T) : undefined;
}
