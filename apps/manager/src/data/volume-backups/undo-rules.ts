/**
 * Plans `enxame volume restore --undo`. Every restore keeps the data that it replaces as `VOLUME-replaced-TIME`. The
 * cluster records only the last such volume, and the user can name any other. Pure.
 */
import { invalidArgument, type ClusterView, type Node } from '#libs/model';
import { isLostVolume, lostVolumes, referenceTo, resolveNode } from '#libs/orchestrator';
import { refusal } from './backup-sources.js';
import { requireUsable } from './restore-rules.js';
import { recordOf, type RestorePlan } from './tables.js';

export interface Undo {
  plan: RestorePlan;
  node: Readonly<Node>;
}

/** Returns when `name` was set aside, or undefined if it is not earlier data of this volume. */
function replacedAt(volume: string, name: string): string | undefined {
  const prefix = `${volume}-replaced-`;
  const time = name.slice(prefix.length);
  if (!name.startsWith(prefix) || !/^\d{17}$/.test(time)) return undefined;
  return time.replace(/(....)(..)(..)(..)(..)(..)(...)/, '$1-$2-$3T$4:$5:$6.$7Z');
}

/**
 * Names the earlier data that a plain undo will not reach after this restore or undo. Otherwise a restore that is
 * repeated after a failure would hide the original data. `names` are the volumes on the plan's node, if it listed them.
 */
export function earlierDataWarnings(
  view: ClusterView,
  { node, backups }: RestorePlan,
  names: readonly string[] | undefined,
): string[] {
  return backups.flatMap(({ volume, into, fromVolume }) => {
    const last = recordOf(view, volume)?.lastRestore;
    const recorded = last?.node.id === node.id && last.replacedVolume ? [last.replacedVolume] : [];
    const earlier = (names?.filter((name) => replacedAt(volume, name) !== undefined) ?? recorded)
      .filter((name) => name !== fromVolume)
      .sort();
    if (into !== volume || earlier.length === 0) return [];
    return `node ${node.hostname} also keeps earlier data of ${volume}, oldest first: ${earlier.join(', ')}. To bring that back: enxame volume restore ${volume} --undo --to ${earlier.length > 1 ? 'NAME' : earlier[0]}`;
  });
}

const byName = (volume: string): string =>
  `"enxame volume ls" lists all earlier data as ${volume}-replaced-TIME, and --to chooses from it`;

/** While a restore is unfinished, the volume's `lastRestore` still describes an earlier restore. */
function requireFinished(view: ClusterView, volume: string): void {
  if (lostVolumes.rows(view).get(volume)?.backupAt !== undefined)
    throw refusal(
      `the last restore of volume ${volume} is not finished. Finish it first, as "enxame status" says, and then undo it`,
    );
}

/** Brings back the data that the last restore of the volumes has set aside. */
export function planUndo(view: ClusterView, volumes: readonly string[]): Undo {
  const restores = volumes.map((volume) => {
    requireFinished(view, volume);
    const last = recordOf(view, volume)?.lastRestore;
    const { isUndo, backupId: named } = lostVolumes.rows(view).get(volume) ?? {};
    if (isUndo && named && named !== last?.replacedVolume)
      throw refusal(`the last undo of volume ${volume} is not finished. To finish it, add --to ${named}`);
    if (last === undefined)
      throw refusal(`nothing to undo: no restore of volume ${volume} is recorded. ${byName(volume)}`);
    // An unfinished undo can be repeated, because no task has touched the files since.
    if (last.isUnconfirmed && !isUndo)
      throw refusal(
        `cannot tell what to undo: node ${last.node.hostname} did not confirm the last restore of volume ${volume}. ${byName(volume)}`,
      );
    if (last.formerNode !== undefined)
      throw refusal(
        `the earlier data of volume ${volume} is on ${last.formerNode.hostname}. To go back to it: enxame volume use ${volume} --on ${last.formerNode.hostname}`,
      );
    if (last.replacedVolume === undefined)
      throw refusal(
        `the last restore of volume ${volume} found no files to set aside. If an interrupted restore had done that already, its data is still there: ${byName(volume)}`,
      );
    return { ...last, volume, fromVolume: last.replacedVolume, at: new Date(last.atMs).toISOString() };
  });
  const { node: place } = restores[0]!;
  if (restores.some(({ node }) => node.id !== place.id))
    throw refusal('these volumes were restored on different nodes. Undo them one by one');
  // The volumes of an unfinished undo were compared when it began.
  const moments = restores.flatMap(({ volume, moment }) => (isLostVolume(view, volume) ? [] : [moment]));
  if (new Set(moments).size > 1 || (moments.length > 0 && moments.length < volumes.length))
    throw refusal(
      `the earlier data of ${volumes.join(' and ')} was set aside at different times, so it may not match. ${byName('VOLUME')}`,
    );
  const node = resolveNode(view, place);
  if (node === undefined)
    throw refusal(`node ${place.hostname}, which had the earlier data, has left the cluster`);
  return undoOn(node, restores);
}

/** Brings back the earlier data in the volumes `names`, one for each of `volumes`. */
export function planUndoTo(
  view: ClusterView,
  volumes: readonly string[],
  { names, node }: { names: readonly string[]; node: Readonly<Node> },
): Undo {
  const sources = volumes.map((volume) => {
    requireFinished(view, volume);
    const fromVolume = names.find((name) => replacedAt(volume, name) !== undefined);
    if (fromVolume === undefined || names.length !== volumes.length)
      throw invalidArgument(`--to needs one name for each volume. ${byName(volume)}`);
    return { volume, fromVolume, at: replacedAt(volume, fromVolume)! };
  });
  return undoOn(node, sources);
}

function undoOn(
  node: Readonly<Node>,
  sources: readonly { volume: string; fromVolume: string; at: string }[],
): Undo {
  requireUsable(node);
  const backups = sources.map(({ volume, fromVolume, at }) => ({
    volume,
    into: volume,
    backupId: '',
    at,
    fromVolume,
  }));
  return { plan: { node: referenceTo(node), backups }, node };
}
