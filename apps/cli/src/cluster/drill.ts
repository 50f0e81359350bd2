/**
 * `enxame restore --drill`: checks that a backup can be restored. Starts a single-member cluster from it in a temporary
 * directory, commits one write and stops. The cluster has no network, so it cannot contact other nodes.
 */
import { describeError, type Cluster } from '#libs/model';
import { makeStorageKey } from '#libs/pki';
import { createRaftNode, createGroupFrom, nodeDisk, systemClock } from '#libs/raft';
import { createClusterStore, decodeSnapshot, encodeSnapshot, StoreMachine } from '#libs/store';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';
import { readBackupAt } from './backup-destination.js';

const id = 'd'.repeat(16);
const tables = ['nodes', 'services', 'tasks', 'networks', 'secrets', 'configs'] as const;

export async function drill(place: string): Promise<string> {
  const { title, contents } = await drillState(place, await readBackupAt(place));
  const untested = 'Not tested: volumes and images, which a backup file does not contain.';
  return [`The backup is good: ${title}`, ...contents, untested].join('\n');
}

export async function drillState(
  place: string,
  bytes: Buffer,
): Promise<{ title: string; contents: string[] }> {
  const { head, state } = parseBackup(bytes, place);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-drill-'));
  const keys = [makeStorageKey()];
  const { index, term, clusterId } = head;
  const machine = new StoreMachine();
  try {
    const chunks = encodeSnapshot(decodeSnapshot([state]));
    createGroupFrom(nodeDisk, { dir: join(folder, 'raft'), id, index, term, chunks, keys, clusterId });
    const raft = createRaftNode({
      id,
      keys,
      clusterId,
      origin: { kind: 'bootstrap', members: [id] },
      dir: join(folder, 'raft'),
      stateMachine: machine,
      clock: systemClock,
      random: Math.random,
    });
    await raft.start();
    try {
      await raft.readIndex();
      const store = createClusterStore({ raft, machine, clock: { nowMs: Date.now } });
      const { cluster } = store.view();
      if (cluster === undefined) throw new UserError('it contains no cluster state');
      requireKey(cluster.rootCa);
      await store.propose([
        { op: 'patch', table: 'clusters', id: cluster.id, fields: { spec: cluster.spec } },
      ]);
    } finally {
      await raft.stop();
    }
  } catch (cause) {
    throw new UserError(`${place}: this backup cannot be restored: ${describeError(cause)}`, { cause });
  } finally {
    rmSync(folder, { recursive: true });
  }
  const view = machine.view();
  const counts = tables.map((table) => `${[...view[table].all()].length} ${table}`).join(', ');
  const names = [...view.services.all()].map(({ spec }) => spec.Name).join(', ');
  return {
    title: `cluster ${clusterId} as of ${new Date(head.atMs).toISOString()}.`,
    contents: [`It contains ${counts}.`, ...(names === '' ? [] : [`Services: ${names}.`])],
  };
}

/**
 * Throws if the root CA's key does not match its certificate, because no node could join the restored cluster. The key
 * is empty if only an external CA has it.
 */
function requireKey({ keyPem, certificatePem }: Cluster['rootCa']): void {
  if (keyPem === '' || new X509Certificate(certificatePem).checkPrivateKey(createPrivateKey(keyPem))) return;
  throw new UserError("the cluster's CA key does not match its certificate");
}
