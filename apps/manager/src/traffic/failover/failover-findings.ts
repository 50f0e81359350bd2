/** The failover's problems, and the suggestion to set one up. Pure. */
import type { ClusterView, NodeId } from '#libs/model';
import { about, advice, listed, problem, shellWord, theCluster, type Identified } from '#libs/status';
import { addressesLabel, gatewaysWithoutAddress, withdrawAfterMs, type Candidate } from './choice.js';
import { activeSettings, publicationOf, storedSettings } from './failover-tables.js';

const check = 'gateway-failover';
const setCommand = 'enxame gateway failover set --help';
const statusCommand = 'enxame gateway failover status';

export const labelCommand = (node: string): string =>
  `docker node update --label-add ${addressesLabel}=ADDRESS ${shellWord(node)}`;

/** `spreadName`: a route's host name that points at several nodes. */
export function* failoverFindings(
  view: ClusterView,
  gateways: readonly Candidate[],
  spreadName: string | undefined,
): Generator<Identified> {
  if (view.cluster?.rehearsal) return;
  if (storedSettings(view) === undefined) {
    const what = `${spreadName} points at several nodes, and nothing withdraws the address of one that dies.`;
    if (spreadName !== undefined) yield about(check, theCluster, advice(what, setCommand), 'missing');
    return;
  }
  const settings = activeSettings(view);
  if (settings === undefined) {
    const what =
      "The gateways' failover is paused, because this cluster was restored. Set it again to send visitors here.";
    return yield about(check, theCluster, problem(what, setCommand), 'paused');
  }
  const failure = publicationOf(view)?.failure;
  if (failure) {
    const found = problem(`The healthy gateways cannot be published: ${failure.reason}.`, statusCommand);
    yield about(check, theCluster, { ...found, severity: 'degraded' }, 'provider');
  }
  const nodes = settings.names.length > 0 ? gatewaysWithoutAddress(view) : [];
  if (nodes.length > 0) {
    const what = `Visitors cannot be sent to ${listed(nodes)}, for lack of a public address, or because the label ${addressesLabel} is malformed.`;
    yield about(check, theCluster, { ...problem(what, ...nodes.map(labelCommand)), nodes }, 'address');
  }
  for (const { id, name, isLeaving, streak } of gateways) {
    const node = view.nodes.get(id as NodeId);
    // A node that is down, and a gateway that cannot listen, have findings of their own.
    if (isLeaving || node?.status.state !== 'ready' || !node.description.gateway?.ports.length) continue;
    if (streak.fault === undefined || streak.lastAtMs - streak.firstAtMs < withdrawAfterMs) continue;
    const found = problem(`The gateway on ${name} fails the leader's probe: ${streak.fault}.`, statusCommand);
    yield about(check, { type: 'node', name }, { ...found, nodes: [name] });
  }
}
