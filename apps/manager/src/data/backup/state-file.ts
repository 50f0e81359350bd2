/**
 * A snapshot of the cluster's whole state, including the CA and keys. The format is JSON lines: a header, the store's
 * snapshot, and a trailer with the SHA-256 of everything before it. A backup without the trailer is incomplete.
 */
import { backupFormat, type BackupHead, type ClusterStore } from '#libs/model';
import { signingCa } from '#libs/pki';
import { Inject, Injectable } from '@nestjs/common';
import { createHash } from 'node:crypto';
import {
  clockToken,
  enginesToken,
  snapshotToken,
  storeToken,
  type EngineDirectory,
  type TakeSnapshot,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';

@Injectable()
export class StateCapture {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(enginesToken) private readonly engines: EngineDirectory,
    @Inject(snapshotToken) private readonly snapshot: TakeSnapshot,
  ) {}

  /** The lines are generated lazily, but show the state at the time of this call. */
  capture(): Iterable<Uint8Array> {
    const { store, clock, engines, snapshot } = this;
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
