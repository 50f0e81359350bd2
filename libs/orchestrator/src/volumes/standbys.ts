/** The cluster's records of standby copies and their promotions. `apps/manager/src/data/standbys` writes them. */
import {
  FeatureTable,
  type Change,
  type ClusterView,
  type Fault,
  type NodeId,
  type ObjectMeta,
  type VolumeLoss,
} from '#libs/model';
import { standbyFaultsOf, type FaultFields, type StandbyFaults } from './standby-faults.js';
import { isNode, type NodeReference } from './tables.js';

export interface StandbyCopy {
  /** The copy has every write from before this time, by the leader's clock. */
  atMs: number;
  /** The log's index when the round began. A stored copy may lack it. */
  index?: number;
  /** The first `atMs`, if that was corrected after the clock had been set back. Other stored times were not. */
  stampedAtMs?: number;
  /** By how much the leader's clock overstates the copy's age, according to the standby's node. */
  skippedMs?: number | undefined;
  /** By volume: when the original was created, by its node's clock. */
  volumes: Record<string, number>;
  /** A volume whose own disk on the home had turned read-only. */
  readOnlyVolume?: string;
  /** These three describe the round that made the copy. No bytes were sent if it was only confirmed as unchanged. */
  pauseMs: number;
  durationMs: number;
  sentBytes: number;
}

/** One copy, on one node, of the volumes that share a home. A copy on another node is another row. */
export interface Standby extends ObjectMeta, FaultFields {
  /** Also names the copy's directory. */
  id: string;
  volumes: string[];
  /** Grows with each promotion of these volumes. It is only shown. */
  epoch: number;
  /** Absent until a node with room has been found. */
  node?: NodeReference | undefined;
  /** Absent until the node has committed a complete round. The node's copy is never older than this. */
  copy?: StandbyCopy | undefined;
  /**
   * Set after a promotion, when `node` is the former home. Its old volumes have yet to become this standby's first
   * copy.
   */
  handedOver?: StandbyCopy | undefined;
  /** The row stays until the node has deleted the copy. */
  isDiscarded?: true | undefined;
  /** The copy may be the only one, so the node makes ordinary volumes of it instead of deleting it. */
  isKept?: true;
  /**
   * The standby is discarded without a replacement. Its copy is kept, as with `isKept`, unless the home still has the
   * volumes.
   */
  isLast?: true;
}

export const standbys = new FeatureTable<Standby>({ name: 'volume-standbys/standby', isStatus: true });

export const promotionStates = ['running', 'done', 'failed'] as const;

/** The latest attempt to make a standby the home of its volumes. */
export interface Promotion extends ObjectMeta {
  /** The standby's ID. */
  id: string;
  volumes: string[];
  from: NodeReference;
  to: NodeReference;
  /** `drain` and `request` lose nothing. With `failover`, the user has agreed to use the copy as it is. */
  cause: 'drain' | 'request' | 'failover';
  /** The user has agreed through a label, so nobody has confirmed that `from` is off. */
  isAutomatic?: true | undefined;
  /**
   * `from` was up, but had lost the data. Stored here because the evidence may be only a task's status, which no
   * longer counts once the promotion stops the task.
   */
  isDataMissing?: true | undefined;
  /** The log's index when it began, which orders promotions whatever the clocks say. A stored promotion may lack it. */
  startIndex?: number;
  state: (typeof promotionStates)[number];
  error?: string | undefined;
  /** Set if it failed on a node, and was not given up by the leader or a user. */
  faultKind?: Fault['kind'] | 'other' | undefined;
  /** Set if the last changes could not be sent. The writes between the two times are lost. */
  loss?: { sinceMs: number; untilMs: number } | undefined;
  /** With `loss`: the copy's `index`. What had ended by then is in the copy, whatever the clocks say. */
  copyIndex?: number | undefined;
  /** The volumes that `from` keeps under another name once it is back, and that the user has not removed. */
  diverged?: { createdByMs: number; volumes: { name: string; keptAs: string }[] } | undefined;
  /** After a handover: what `from` has found of a writer that is no container. */
  lateWriter?: string | undefined;
  /** After a failover: why the copy may be damaged. */
  doubt?: string | undefined;
  /** `from` is back, and has renamed the volumes. */
  isSetAside?: true | undefined;
  /** It takes back the previous promotion, after which a service could not start. */
  isReturn?: true | undefined;
  /** Why the leader began it, if a volume's own disk is the cause. */
  diskFault?: string | undefined;
  /** With `isReturn`: what failed on `from`. The row stays, to keep the volumes away from that node. */
  refusal?:
    | {
        serviceId: string;
        error: string /** The check for obstacles notices when the cause is gone. */;
        isTestable?: boolean;
      }
    | undefined;
  /** The version at which it ended, if `arrivals` has changed since. */
  doneVersion?: number;
  /** The services that worked on `from` and have yet to run on `to`, by ID, each with a hash of its container's spec. */
  arrivals?: Record<string, string> | undefined;
}

export const promotions = new FeatureTable<Promotion>({ name: 'volume-standbys/promotion' });

/** A home's permission to write to volumes whose standby may take over by itself. Its renewals are not stored. */
export interface Lease extends ObjectMeta {
  id: string;
  volumes: string[];
  holderId: NodeId;
  standbyId: string;
  /** The holder has said that it kills the volumes' writers when this lease ends. */
  isConfirmed?: true | undefined;
  /** A leader may have granted a long lease, for an agent's restart. */
  isExtended?: true | undefined;
  /** When a failover expects to have outlasted it, by the leader's clock. Only a forecast, which permits nothing. */
  outlastedAtMs?: number;
}

export const leases = new FeatureTable<Lease>({ name: 'volume-failover/lease', isStatus: true });

export const leaseOn = (view: ClusterView, volume: string): Readonly<Lease> | undefined =>
  [...leases.rows(view).all()].find(({ volumes }) => volumes.includes(volume));

/**
 * Both outlast their labels and services until the home has answered. So a volume that has either stays with its
 * node, because that node may be lost or still be writing.
 */
export const hasStandbyOrLease = (view: ClusterView, volume: string): boolean =>
  leaseOn(view, volume) !== undefined ||
  [...standbys.rows(view).all()].some(({ isDiscarded, volumes }) => !isDiscarded && volumes.includes(volume));

export const lostSecondsOf = ({ sinceMs, untilMs }: NonNullable<Promotion['loss']>): number =>
  Math.max(0, Math.ceil((untilMs - sinceMs) / 1_000));

/** Records that the user has removed a volume, if a promotion had set it aside. */
export function planDivergedRemoved(view: ClusterView, name: string, nodeId: NodeId): Change[] {
  return [...promotions.rows(view).all()].flatMap((promotion) => {
    const { from, diverged } = promotion;
    const volumes = diverged?.volumes.filter(({ keptAs }) => keptAs !== name) ?? [];
    if (diverged === undefined || volumes.length === diverged.volumes.length || !isNode(view, from, nodeId))
      return [];
    return promotions.patch(promotion, {
      diverged: volumes.length === 0 ? undefined : { ...diverged, volumes },
    });
  });
}

/** The standbys with a complete copy of the volume, the newest first. */
export function completeStandbysOf(
  view: ClusterView,
  volume: string,
): (Readonly<Standby> & { node: NodeReference; copy: StandbyCopy })[] {
  return [...standbys.rows(view).all()]
    .flatMap(({ node, copy, ...row }) =>
      node && copy && !row.isDiscarded && Object.hasOwn(copy.volumes, volume) ? { ...row, node, copy } : [],
    )
    .sort((a, b) => b.copy.atMs - a.copy.atMs);
}

/** The standby whose last round found that the home has lost one of the volumes. */
export function recordedLossOf(
  view: ClusterView,
  volumes: readonly string[],
  home: Pick<NodeReference, 'hostname'>,
): { row: Readonly<Standby>; loss: VolumeLoss } | undefined {
  for (const row of standbys.rows(view).all()) {
    const { loss } = standbyFaultsOf(row);
    if (
      loss?.hostname === home.hostname &&
      !row.isDiscarded &&
      row.volumes.some((name) => volumes.includes(name))
    )
      return { row, loss };
  }
  return undefined;
}

/** Changes some of a standby's faults, and leaves the others as they are. */
export function patchFaults(
  row: Readonly<Standby>,
  changed: StandbyFaults,
  fields: Partial<Standby> = {},
): Change {
  const left = Object.entries({ ...standbyFaultsOf(row), ...changed }).filter(
    ([, fault]) => fault !== undefined,
  );
  const faults = left.length === 0 ? undefined : Object.fromEntries(left);
  return standbys.patch(row, { ...fields, faults, failure: undefined });
}

export const discard = (row: Readonly<Standby>, fields: Pick<Standby, 'isLast' | 'isKept'> = {}): Change =>
  standbys.patch(row, { ...fields, isDiscarded: true, faults: undefined, failure: undefined });

/** Ends the volume's standbys without deleting their data, for a user who gives up a home that cannot send it any more. */
export function planStandbysKept(view: ClusterView, volume: string): Change[] {
  return completeStandbysOf(view, volume).map((row) => discard(row, { isKept: true }));
}

/** True while a standby takes over without this node, so that nothing may wait for its return. */
export const isFailingOverFrom = (view: ClusterView, nodeId: NodeId): boolean =>
  [...promotions.rows(view).all()].some(
    ({ state, cause, from }) => state === 'running' && cause === 'failover' && from.id === nodeId,
  );

/** A promotion that cannot wait for a backup or an export, because the home is lost or is shutting down. */
export function urgentPromotionOf(
  view: ClusterView,
  volumes: readonly string[],
): Readonly<Promotion> | undefined {
  return [...promotions.rows(view).all()].find(
    ({ state, isAutomatic, from, volumes: own }) =>
      state === 'running' &&
      (isAutomatic || view.nodes.get(from.id)?.status.stopping !== undefined) &&
      own.some((name) => volumes.includes(name)),
  );
}
