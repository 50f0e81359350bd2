/** A standby gives up its copy of a volume only if the original exists. Otherwise the copy becomes an ordinary volume. */
import { EnxameError, type ClusterView } from '#libs/model';
import type { NodeReference, Standby, StandbyCopy } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { findLoss } from './lost-originals.js';
import { timeInName } from './promotion-commit.js';
import { sourceOf } from './volume-sources.js';
import { standbySteps } from './standby-steps.js';

interface Access {
  nodes: Pick<NodeVolumes, 'ask' | 'facts'>;
  /** The standby's node. */
  to: NodeReference;
  signal: AbortSignal;
}

/** Call it before the standby is deleted. */
export async function keepIfLast(access: Access, view: ClusterView, row: Readonly<Standby>): Promise<void> {
  const { isKept, isLast, copy } = row;
  if (copy && (isKept || (isLast && !(await hasOriginals(access, view, copy))))) await keep(access, row);
}

/** Call it before a round, which deletes the copies of all volumes but `sent`. */
export async function keepDropped(
  access: Access,
  row: Readonly<Standby>,
  { from, sent }: { from: NodeReference; sent: readonly string[] },
): Promise<void> {
  for (const [name, createdAtMs] of Object.entries(row.copy?.volumes ?? {}))
    if (!sent.includes(name) && (await findLoss(access.nodes, from, { [name]: createdAtMs }, access.signal)))
      await keep(access, row, name);
}

async function keep(
  { nodes, to, signal }: Access,
  { id, copy }: Readonly<Standby>,
  only?: string,
): Promise<void> {
  const body = { suffix: `-standby-${timeInName(copy!.atMs)}`, only };
  await standbySteps(nodes, id, { signal })(to, 'keep', body);
}

async function hasOriginals(
  { nodes, signal }: Access,
  view: ClusterView,
  { volumes }: StandbyCopy,
): Promise<boolean> {
  const source = sourceOf(view, Object.keys(volumes));
  if (source.state === 'busy') throw new EnxameError('unavailable', source.reason);
  return source.state === 'usable' && (await findLoss(nodes, source.home, volumes, signal)) === undefined;
}
