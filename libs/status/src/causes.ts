/** Relates the findings of all checks to each other, so that one fault leads to one alert. Pure. */
import { composeAdvice } from './compose-advice.js';
import type { ClusterFacts } from './facts.js';
import { keyOf, type Identified } from './findings/finding.js';

/** The checks that also fail when a service's tasks do not run. */
const symptoms = ['requests', 'autoscaling'];
/**
 * A problem that begins more than this long after a node was lost gets its own alert, and is not attributed to the
 * node.
 */
export const aftermathMs = 10 * 60_000;

export function withCauses({ services, nodes }: ClusterFacts, found: readonly Identified[]): Identified[] {
  const byKey = merged(found);
  const stacks = new Map(services.map(({ name, stack }) => [name, stack]));
  const lostNodesOfStack = new Map<string | undefined, Set<string>>();
  for (const { check, service = '', causeNode } of byKey.values()) {
    const stack = stacks.get(service);
    if (check === 'tasks' && causeNode && stack)
      lostNodesOfStack.set(stack, new Set(lostNodesOfStack.get(stack)).add(causeNode));
  }
  const lostAtMs = new Map(nodes.map(({ name, updatedAtMs }) => [name, updatedAtMs]));
  // Finds a lost node that may explain a symptom in the same stack, as when a web service fails while its database's
  // node is down.
  const lostNodeOf = (stack: string | undefined, beganAtMs = 0): string | undefined =>
    [...(lostNodesOfStack.get(stack) ?? [])].find(
      (name) => beganAtMs <= (lostAtMs.get(name) ?? Infinity) + aftermathMs,
    );
  const rebooting = new Set(nodes.flatMap(({ name, isRebooting }) => (isRebooting ? name : [])));
  return Array.from(byKey.values(), (each) => {
    const stack = each.stack ?? stacks.get(each.service ?? '');
    const isSymptom = symptoms.includes(each.check);
    const tasks = isSymptom ? byKey.get(keyOf('tasks', each.object)) : undefined;
    const causeNode =
      each.causeNode ?? tasks?.causeNode ?? (isSymptom ? lostNodeOf(stack, each.beganAtMs) : undefined);
    const node =
      causeNode === undefined ? undefined : byKey.get(keyOf('node', { type: 'node', name: causeNode }));
    const causeKey = (node ?? (tasks?.isPast ? undefined : tasks))?.key;
    const isPlanned = rebooting.has(each.check === 'node' ? each.object.name : (causeNode ?? ''));
    const lasting = composeAdvice(each.service ?? '', stack, each.commands);
    return {
      ...each,
      ...(lasting.length > 0 && { details: [...(each.details ?? []), ...lasting] }),
      ...(stack && { stack }),
      ...(causeNode && { causeNode }),
      ...(causeKey && { causeKey }),
      ...(isPlanned && { isPlanned }),
    };
  });
}

/** A later finding with the same key becomes a detail of the first. */
function merged(found: readonly Identified[]): Map<string, Identified> {
  const byKey = new Map<string, Identified>();
  for (const each of found) {
    const first = byKey.get(each.key);
    const both = first && {
      ...first,
      kind: each.kind === 'wrong' ? each.kind : first.kind,
      details: [each.what, ...(each.details ?? []), ...(first.details ?? [])],
      commands: [...new Set([...first.commands, ...each.commands])],
    };
    byKey.set(each.key, both ?? each);
  }
  return byKey;
}
