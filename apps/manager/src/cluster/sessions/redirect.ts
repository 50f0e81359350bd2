/** Redirects an agent's session from a manager that is not the leader. */
import { historyOf, type ClusterStore, type ClusterView } from '#libs/model';
import type { session } from '#libs/rpc';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import type { Leaders } from '../group/leaders.js';
import { certifiedCaller } from '../membership/certificate-service.js';
import { managersOf } from '../membership/role.js';
import { managerLinks } from './assignment-items.js';
import { encodeItem } from './wire.js';

type Call = ServerDuplexStream<session.AgentMessage, session.LeaderMessage>;

/** Shorter than an agent's timeout for the first message. */
const redirectWaitMsMax = 3_000;

export function historyMessage({ cluster }: ClusterView): session.History {
  const { atMs, takesOver } = historyOf(cluster);
  return { restoredAtMs: atMs, takesOver };
}

/** Waits briefly if there is no leader, because an election takes less time than trying the other managers. */
export async function redirectToLeader(
  call: Call,
  { leaders, store }: { leaders: Pick<Leaders, 'whenKnown'>; store: Pick<ClusterStore, 'view'> },
): Promise<void> {
  const gone = new AbortController();
  call.once('close', () => gone.abort());
  call.on('error', () => gone.abort());
  call.on('data', () => undefined);
  const leaderAddress = await leaders.whenKnown({ waitMs: redirectWaitMsMax, signal: gone.signal });
  if (gone.signal.aborted) return;
  const view = store.view();
  // Without a leader, send no list of managers. It may be outdated, and the agent would then try no others.
  const redirect =
    leaderAddress === undefined
      ? { leaderAddress: '', managers: [], links: [] }
      : {
          leaderAddress,
          managers: managersOf(view),
          history: historyMessage(view),
          links: linksFor(view, call),
        };
  call.write({ body: { $case: 'redirect', redirect } });
  call.end();
}

/** Only nodes of the cluster get link keys. A node that has just joined may not be in this manager's store yet. */
function linksFor(view: ClusterView, call: Call): session.Item[] {
  const caller = certifiedCaller(call);
  const node = caller?.clusterId === view.cluster?.id ? view.nodes.get(caller?.nodeId ?? '') : undefined;
  return node === undefined ? [] : managerLinks(view, node).map(encodeItem);
}
