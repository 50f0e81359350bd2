import type { ClusterStore } from '#libs/model';
import { stateBackupOf, stateBackups, whyReadOnly } from '#libs/restic';
import { setTimeout as sleep } from 'node:timers/promises';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { fingerprintOf } from './state-schedule.js';

const pollMs = 200;

export function requestStateBackup(store: ClusterStore): Promise<void> {
  return proposeInSequence(store, () => {
    const state = stateBackupOf(store.view());
    return state === undefined ? [] : [stateBackups.patch(state, { requested: state.requested + 1 })];
  });
}

/**
 * Backs up the cluster's state now if something was deployed since its last backup, or that failed. A user who has just backed up a volume may destroy the
 * cluster next, and a restore must then know the volume's service. A failure is recorded like that of any other backup of the state.
 */
export async function catchUpState(store: ClusterStore, signal: AbortSignal): Promise<void> {
  const read = () => stateBackupOf(store.view());
  const before = read();
  if (whyReadOnly(store.view()) !== undefined) return;
  if (before === undefined || before.isRestoring) return;
  if (before.failure === undefined && before.last?.fingerprint === fingerprintOf(store.view())) return;
  await requestStateBackup(store);
  for (let state = read(); state !== undefined && state.answered < state.requested; state = read())
    await sleep(pollMs, undefined, { signal });
}
