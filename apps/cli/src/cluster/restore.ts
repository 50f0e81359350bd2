/**
 * `enxame restore`: writes a backup into a node's state directory, which makes the node the only manager of the
 * restored cluster. The cluster keeps its ID, CA, services and nodes. Workers reconnect with their certificates, and
 * other managers must leave and rejoin.
 */
import { randomBytes } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceDurablySync } from '#libs/files';
import {
  historyOf,
  joinHostPort,
  restoredFile,
  supportedFeatures,
  unfinishedRestoreFile,
  writerOf,
  type BackupHead,
  type Change,
  type Cluster,
  type Node,
  type NodeConfig,
  type RestoredManager,
} from '#libs/model';
import {
  certifyNode,
  checkCertificateRequest,
  createCertificateRequest,
  ExternalSigner,
  findRunningManager,
  makeStorageKey,
  storageKeysFile,
  writeNodeIdentity,
  writeStorageKeys,
} from '#libs/pki';
import { createGroupFrom, nodeDisk } from '#libs/raft';
import { applyChanges, decodeSnapshot, encodeSnapshot, type StoreState } from '#libs/store';
import { socketClient } from '../api.js';
import { offer } from '../machines/prompts.js';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';
import { readBackupAt } from './backup-destination.js';
import { nodeOfState, readJson, type NodeChoice } from './node-of-state.js';
import { planOlderState, returningTokens, type Adjustment } from './older-state.js';

/**
 * The number of Raft terms to skip, so that new generations are higher than any that the original cluster issued after
 * the backup.
 */
const termsSkipped = 100_000;
const pingWaitMs = 3_000;

const swarmFile = 'swarm.json';
/**
 * The files that make a state directory belong to a cluster member. The marker of an unfinished restore is not listed,
 * because it must stay until the new state is complete.
 */
const stateOfMember = [swarmFile, 'certificates', 'raft', 'raft-id', storageKeysFile, 'tasks', restoredFile];

export interface RestoreOptions extends NodeChoice {
  /** Restore even if the original cluster may still be running. */
  takeOver?: boolean;
  revokeTokens?: boolean;
  keepTokens?: boolean;
}

/** Returns a message for the user. */
export async function restore(file: string, options: RestoreOptions): Promise<string> {
  const { takeOver = false } = options;
  const bytes = await readBackupAt(file);
  const config = nodeOfState(options);
  const { stateDir } = config;
  requireRoom(stateDir);
  if (await isRunning(config)) {
    throw new UserError(
      `cannot restore into ${stateDir} while the node is running: stop the node, run this command again, then start the node`,
    );
  }
  const backup = openBackup(bytes, file);
  const { head, cluster } = backup;
  const { changes, notes } = await adjustToPresent(backup, options);
  const answered = takeOver ? undefined : await findRunningManager(backup.managers, cluster.id);
  await writeState(config, changed(backup, changes), { takeOver, answered });
  const words = [
    `Restored cluster ${cluster.id} as of ${new Date(head.atMs).toISOString()} into ${stateDir}.`,
    answered === undefined
      ? 'Start the node: it is now the only manager. Former managers must leave and rejoin.'
      : `The original cluster is still running (the manager at ${answered} responded), so the restored cluster stays isolated: it starts ` +
        'no tasks and contacts no nodes. To replace the running cluster, restore again with --take-over.',
  ];
  if (cluster.unlockKey)
    words.push(
      'The manager starts locked: run "docker swarm unlock" with the key that was valid when the backup was made.',
    );
  return [...words, ...notes].join('\n');
}

export interface OpenBackup {
  head: BackupHead;
  state: StoreState;
  cluster: Readonly<Cluster>;
  /** The addresses of the managers when the backup was made. */
  managers: string[];
}

export function openBackup(bytes: Buffer, from: string): OpenBackup {
  const { head, state: stored } = parseBackup(bytes, from);
  const state = decodeSnapshot([stored]);
  const { cluster } = state;
  if (cluster === undefined) throw new UserError(`${from}: the backup contains no cluster state`);
  const unknown = Object.entries(cluster.features ?? {}).find(([name]) => !supportedFeatures.includes(name));
  if (unknown !== undefined)
    throw new UserError(`${from}: restoring this backup needs Enxame ${unknown[1]} or newer`);
  return { head, state, cluster, managers: managersIn(state) };
}

export function changed(backup: OpenBackup, changes: readonly Change[]): OpenBackup {
  const at = { index: backup.state.index, atMs: Date.now() };
  // One at a time, because a transaction has a size limit.
  const state = changes.reduce((before, change) => applyChanges(before, [change], at).state, backup.state);
  return { ...backup, state, cluster: state.cluster! };
}

/**
 * Asks whether to revoke the API tokens before the cluster starts, so that a token revoked after the backup need never
 * become valid again.
 */
export async function adjustToPresent({ state }: OpenBackup, options: RestoreOptions): Promise<Adjustment> {
  const tokens = returningTokens(state, Date.now()).join(', ');
  const fact = `The backup has these API tokens, including any that you revoked later: ${tokens}.`;
  const mustAsk = tokens !== '' && !options.revokeTokens && !options.keepTokens;
  if (mustAsk && !(process.stdin.isTTY && process.stdout.isTTY))
    throw new UserError(`${fact} Add --revoke-tokens or --keep-tokens`);
  const revokeTokens = mustAsk ? await offer(`${fact}\nRevoke them all?`) : options.revokeTokens === true;
  return planOlderState(state, { nowMs: Date.now(), revokeTokens });
}

/** `answered` is the address of a manager of the original cluster that is still running. */
export async function writeState(
  config: NodeConfig,
  { head, managers, ...before }: OpenBackup,
  {
    takeOver,
    answered,
    rehearsal,
  }: { takeOver: boolean; answered?: string | undefined } & Pick<Cluster, 'rehearsal'>,
): Promise<void> {
  const { stateDir } = config;
  const raftId = randomBytes(8).toString('hex');
  const address = joinHostPort(config.address, config.clusterPort);
  const original = writerOf(before.cluster);
  const cluster = {
    ...before.cluster,
    ancestors: [original.id, ...original.ancestors],
    rehearsal,
    restored: { atMs: Math.max(Date.now(), historyOf(before.cluster).atMs + 1), takesOver: takeOver },
  };
  const state = asOnlyManager(before.state, { nodeId: head.nodeId, raftId, address }, cluster);
  const identity = await certify(cluster, head);

  makeRoom(stateDir, requireRoom(stateDir));
  const keys = [makeStorageKey()];
  writeStorageKeys(stateDir, { keys, earlierUnlockKeys: [] }, cluster.unlockKey || undefined);
  replaceDurablySync(join(stateDir, 'raft-id'), `${raftId}\n`);
  createGroupFrom(nodeDisk, {
    dir: join(stateDir, 'raft'),
    id: raftId,
    index: head.index,
    term: head.term + termsSkipped,
    chunks: encodeSnapshot(state),
    keys,
    clusterId: cluster.id,
  });
  writeNodeIdentity(stateDir, identity, cluster.unlockKey || undefined);
  const swarm = {
    membership: { kind: 'join', token: '', remoteAddresses: [] },
    address: config.address,
    clusterPort: config.clusterPort,
    managers: [],
    restoredAtMs: cluster.restored.atMs,
  };
  if (!takeOver) {
    const restored: RestoredManager = {
      clusterId: cluster.id,
      managers,
      ...(answered === undefined ? {} : { answered }),
    };
    replaceDurablySync(join(stateDir, restoredFile), JSON.stringify(restored));
  }
  replaceDurablySync(join(stateDir, swarmFile), `${JSON.stringify(swarm, null, 2)}\n`);
  rmSync(join(stateDir, unfinishedRestoreFile));
  nodeDisk.syncDirectory(stateDir);
}

export async function isRunning({ apiSocket: socketPath }: Pick<NodeConfig, 'apiSocket'>): Promise<boolean> {
  try {
    await socketClient(socketPath, pingWaitMs).text('GET', '/_ping');
    return true;
  } catch (error) {
    // A daemon that hangs also counts as running.
    return !['ENOENT', 'ECONNREFUSED'].includes((error as NodeJS.ErrnoException).code ?? '');
  }
}

/**
 * Issues the node's certificate with the CA key in the backup. If the backup has no key, the external CA signs it, and
 * the request uses the credentials of the manager that made the backup.
 */
async function certify(
  cluster: Readonly<Cluster>,
  { nodeId, credentials }: BackupHead,
): Promise<{ keyPem: string; certificatePem: string; rootCertificatePem: string }> {
  const { keyPem, requestPem } = await createCertificateRequest();
  const certificatePem = await certifyNode({
    cluster,
    signer: credentials && new ExternalSigner({ tls: () => credentials }),
    request: await checkCertificateRequest(requestPem),
    identity: { nodeId, clusterId: cluster.id, role: 'manager' },
    nowMs: Date.now(),
  });
  return { keyPem, certificatePem, rootCertificatePem: cluster.rootCa.certificatePem };
}

/**
 * Returns the state files that an earlier restore left behind, which may be removed. Throws if the directory holds the
 * state of any other cluster member.
 */
export function requireRoom(stateDir: string): string[] {
  const present = stateOfMember.filter((name) => existsSync(join(stateDir, name)));
  const isOfMember = present.some((name) => name !== swarmFile) || isInCluster(stateDir);
  // An earlier restore may be overwritten if it is unfinished or never took over from the original cluster, because its
  // state holds nothing beyond the backup.
  const isCopy = [unfinishedRestoreFile, restoredFile].some((name) => existsSync(join(stateDir, name)));
  if (isOfMember && !isCopy) {
    throw new UserError(
      `cannot restore the backup: ${stateDir} already belongs to a cluster (${present.join(', ')}): leave the cluster first, or restore into an empty state directory`,
    );
  }
  return present;
}

/** A node that has left its cluster still has the file, with the membership `none`. */
export function isInCluster(stateDir: string): boolean {
  const file = join(stateDir, swarmFile);
  return existsSync(file) && readJson<Pick<NodeConfig, 'membership'>>(file).membership.kind !== 'none';
}

function makeRoom(stateDir: string, present: readonly string[]): void {
  writeFileSync(join(stateDir, unfinishedRestoreFile), '', { flush: true });
  for (const name of present) rmSync(join(stateDir, name), { recursive: true });
}

function managersIn(state: StoreState): string[] {
  return [...state.nodes.all()].flatMap(({ manager }) => manager?.address ?? []);
}

/** Demotes all other managers to workers until they rejoin, so that the restored cluster does not wait for them. */
export function asOnlyManager(
  state: StoreState,
  own: { nodeId: string; raftId: string; address: string },
  cluster: Readonly<Cluster>,
): StoreState {
  const writer = state.writer();
  writer.set('clusters', cluster);
  for (const node of state.nodes.all()) {
    const { manager, ...rest } = node;
    if (node.id === own.nodeId) {
      writer.set('nodes', { ...node, manager: { raftId: own.raftId, address: own.address } } as Node);
    } else if (manager !== undefined || node.spec.Role === 'manager') {
      writer.set('nodes', { ...rest, spec: { ...node.spec, Role: 'worker' } } as Node);
    }
  }
  return writer.finish(state.index);
}
