/** The commits of transfers, for tests that do not run the transfers themselves. */
import type { Change, ClusterView } from '#libs/model';
import { dataNodesOf, promotions, standbys } from '#libs/orchestrator';
import { planCommit } from '../../transfers/commit.js';
import { partsOf } from '../../transfers/promotions.js';
import { planPromoted, type Promoted } from '../promotion-commit.js';

export function planTakeover(view: ClusterView, promoted: Promoted): Change[] {
  const { lastRound, standbyId, nowMs } = promoted;
  const changes = planPromoted(view, promoted);
  const volumes = lastRound ? Object.keys(lastRound.volumes) : promotions.rows(view).get(standbyId)!.volumes;
  return [
    ...changes,
    ...planCommit(view, lastRound ? 'handover' : 'failover', partsOf(promoted, volumes), nowMs),
  ];
}

/** What a restore of the volume does to its standbys. */
export function planRescuedStandbys(view: ClusterView, volume: string, keepsStandby = false): Change[] {
  const node = dataNodesOf(view, volume)[0]!;
  const changes = planCommit(
    view,
    'restore',
    [{ volume, from: node, to: node, moveId: '', keepsStandby }],
    0,
  );
  return changes.filter(({ table }) => table === standbys.name);
}
