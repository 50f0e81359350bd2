/** A synthetic backup for tests. */
import { backupFormat, type BackupHead, type ClusterId, type NodeId } from '#libs/model';
import { encodeSnapshot, viewOf, type PlainObjects } from '#libs/store';
import { createHash } from 'node:crypto';

const nodeId = 'node'.padEnd(25, '0') as NodeId;
export const cluster = {
  id: 'cluster'.padEnd(25, '0') as ClusterId,
  spec: { Name: 'default' },
  joinTokens: { worker: 'SWMTKN-1-w', manager: 'SWMTKN-1-m' },
  addressPools: ['10.0.0.0/8'],
  subnetSize: 24,
  dataPathPort: 4789,
};

export function backupOf(objects: PlainObjects, atMs = Date.UTC(2026, 0, 1)): Buffer {
  const head: BackupHead = {
    enxameBackup: backupFormat,
    clusterId: cluster.id,
    nodeId,
    index: 7,
    term: 2,
    atMs,
  };
  const body = Buffer.concat([Buffer.from(`${JSON.stringify(head)}\n`), ...encodeSnapshot(viewOf(objects))]);
  const end = { sha256: createHash('sha256').update(body).digest('hex') };
  return Buffer.concat([body, Buffer.from(`${JSON.stringify(end)}\n`)]);
}
