/**
 * Repeats a data step that a node's restart has interrupted. That is as safe as a new leader's attempt, because each one
 * begins from what the deployment's row says. The volumes stay locked, and stopped services stay stopped.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { errorCodeOf, faultOf } from '#libs/model';
import { dataNodesOf, limits, resolveNode, stackSnapshots, type NodeReference } from '#libs/orchestrator';
import type { DataRun } from './data-run.js';

/** Few attempts, because each may pause a database or copy a volume. Only the check of the nodes repeats often. */
const attemptsMax = 4;
const pollMs = 250;

export async function withRetries(
  run: DataRun,
  signal: AbortSignal,
  attempt: () => Promise<void>,
): Promise<void> {
  for (let count = 1; ; count++)
    try {
      return await attempt();
    } catch (error) {
      if (signal.aborted || count === attemptsMax || !mayBeRestart(run, error)) throw error;
      await awaitNodes(run, signal);
    }
}

/** True for the signs of an agent's restart: it forgets its staged data, and may appear to be down for a moment. */
function mayBeRestart(run: DataRun, error: unknown): boolean {
  return (
    errorCodeOf(error) === 'unavailable' ||
    faultOf(error)?.kind === 'staging-lost' ||
    placesLeft(run).some(({ node }) => isAway(run, node))
  );
}

/** Throws the reason if a node stays away for too long. */
async function awaitNodes(run: DataRun, signal: AbortSignal): Promise<void> {
  const endMs = run.clock.nowMs() + limits.dataNodeMs;
  for (const { node, volume } of placesLeft(run))
    for (;;)
      try {
        await sleep(pollMs, undefined, { signal });
        await run.nodes.facts(node, volume, signal);
        if (isAway(run, node)) throw new Error(`node ${node.hostname} is down`);
        break;
      } catch (error) {
        if (signal.aborted || run.clock.nowMs() >= endMs) throw error;
        const text = `waiting for ${node.hostname} to answer`;
        // If this write fails, only the progress text is missing.
        if (run.read().data!.text !== text)
          await run.write(() => ({ data: { text } })).catch(() => undefined);
      }
}

function isAway(run: DataRun, node: NodeReference): boolean {
  return (resolveNode(run.view(), node)?.status.state ?? 'ready') !== 'ready';
}

/** The nodes that the rest of the step needs, each with one of its volumes. */
function placesLeft(run: DataRun): { node: NodeReference; volume: string }[] {
  const [view, { volumes, snapshotId = '' }] = [run.view(), run.read().data!];
  const copies = stackSnapshots.rows(view).get(snapshotId)?.copies ?? [];
  const places = volumes
    .filter(({ isRestored }) => !isRestored)
    .flatMap(({ name: volume }) => [
      ...dataNodesOf(view, volume).map((node) => ({ node, volume })),
      ...copies.filter((copy) => copy.volume === volume),
    ]);
  return [...new Map(places.map((place) => [place.node.id, place])).values()];
}
