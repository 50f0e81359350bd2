/** Answers an agent's query for a cluster network. */
import { findNetwork } from '#libs/docker-api';
import { isEnxameError, type ClusterView, type Network } from '#libs/model';
import type { session } from '#libs/rpc';
import { nodeLocalItem } from './assignment-items.js';

/** The answer's ID is empty if there is no such network. */
export function networkAnswer(
  view: ClusterView,
  { queryId, reference }: session.NetworkQuery,
): session.NetworkAnswer {
  const network = networkNamed(view, reference);
  const nodeLocal = network && nodeLocalItem(network);
  return {
    queryId,
    id: network?.id ?? '',
    name: network?.spec.Name ?? '',
    attachable: network?.spec.Attachable ?? false,
    nodeLocal: Buffer.from(nodeLocal === undefined ? '' : JSON.stringify(nodeLocal)),
  };
}

/** An ambiguous name counts as unknown; it must not end the node's session. */
function networkNamed(view: ClusterView, reference: string): Readonly<Network> | undefined {
  try {
    return findNetwork(view, reference);
  } catch (error) {
    if (isEnxameError(error) && error.code === 'invalid-argument') return undefined;
    throw error;
  }
}
