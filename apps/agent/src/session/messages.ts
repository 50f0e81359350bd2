/** Encodes the agent's session messages, and decodes the leader's into the agent's types. */
import type {
  AssignmentDelta,
  AssignmentItem,
  AssignmentKind,
  ItemChange,
  NodeId,
  NodeLocalNetwork,
} from '#libs/model';
import type { LearnedLinks } from '#libs/network';
import type { session } from '#libs/rpc';
import type { FoundNetwork } from '../node/cluster-access.js';

export type AgentBody = NonNullable<session.AgentMessage['body']>;

export function json(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}

/** Joins an assignment that arrived in consecutive messages. Only the last of `parts` is marked as final. */
export function assignmentOf(parts: readonly session.Assignment[]): AssignmentDelta {
  const put = parts.flatMap((part) => part.put.map((item) => parsed(item.body) as AssignmentItem));
  const changes = parts.flatMap((part) => part.changes.map((change) => parsed(change) as ItemChange));
  return {
    generation: parts.at(-1)?.generation ?? 0,
    complete: parts.at(-1)?.complete ?? false,
    put,
    changes,
    remove: parts.flatMap(({ remove }) =>
      remove.map(({ kind, id }) => ({ kind: kind as AssignmentKind, id })),
    ),
  };
}

function parsed(body: Buffer): unknown {
  return JSON.parse(body.toString('utf8'));
}

/** Undefined if the managers do not use encrypted links, or do not support them. */
export function linksOf(items: readonly session.Item[], self: NodeId): LearnedLinks | undefined {
  const known = items.map((item) => parsed(item.body) as AssignmentItem);
  const settings = known.find((item) => item.kind === 'settings');
  return settings && { self, settings, peers: known.filter((item) => item.kind === 'peer') };
}

export function networkOf(answer: session.NetworkAnswer): FoundNetwork | undefined {
  const { id, name, attachable, nodeLocal } = answer;
  if (id === '') return undefined;
  const settings =
    nodeLocal.length === 0 ? {} : { nodeLocal: JSON.parse(nodeLocal.toString()) as NodeLocalNetwork };
  return { id, name, attachable, ...settings };
}
