/**
 * The whole state of the cluster at one moment, CA and keys included. Lines of JSON: a head, the store's snapshot, and an end with the
 * SHA-256 of all before it, without which a backup is not whole.
 */
import { backupFormat, type BackupHead } from '#libs/model';
import { signingCa } from '#libs/pki';
import { createHash } from 'node:crypto';
import type { ApiDependencies } from '../api/edge/providers.js';
import { requireCluster } from '../swarm/swarm.presenter.js';

/** The lines are produced as they are read, but show the moment of this call. */
export function captureState({ store, engines, clock, snapshot }: ApiDependencies): Iterable<Uint8Array> {
  const cluster = requireCluster(store.view());
  const { keyPem, certificatePem } = engines.tls();
  const { chunks, ...position } = snapshot();
  const head: BackupHead = {
    enxameBackup: backupFormat,
    clusterId: cluster.id,
    ...position,
    atMs: clock.nowMs(),
    ...(signingCa(cluster).keyPem === '' ? { credentials: { keyPem, certificatePem } } : {}),
  };
  return withChecksum([Buffer.from(`${JSON.stringify(head)}\n`)], chunks);
}

function* withChecksum(...parts: Iterable<Uint8Array>[]): Generator<Uint8Array> {
  const hash = createHash('sha256');
  for (const part of parts)
    for (const chunk of part) {
      hash.update(chunk);
      yield chunk;
    }
  yield Buffer.from(`${JSON.stringify({ sha256: hash.digest('hex') })}\n`);
}
