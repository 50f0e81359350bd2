/** Decides which of a node's attachment claims for standalone containers the leader grants. Pure. */
import { settingsOf, type AttachmentClaim, type ClusterView, type Network } from '#libs/model';

/** The `.SLOT.TASK` or `.NODE.TASK` of a task's name. */
const taskSuffix = /\.[a-z0-9]+\.[a-z0-9]{25}$/;

export function isAttachable(network: Readonly<Network> | undefined): network is Readonly<Network> {
  return network?.spec.Attachable === true && network.spec.Ingress !== true;
}

/**
 * Grants claims only on attachable networks. Drops names that a service on the network uses, because DNS would send
 * some of that service's clients to the container.
 */
export function grantedClaims(view: ClusterView, claims: readonly AttachmentClaim[]): AttachmentClaim[] {
  const reserved = new Map<string, ReadonlySet<string>>();
  return claims.flatMap((claim) => {
    const network = view.networks.get(claim.networkId);
    if (!isAttachable(network)) return [];
    const taken = reserved.get(network.id) ?? serviceNamesOn(view, network);
    reserved.set(network.id, taken);
    const names = claim.names.filter((name) => !readingsOf(name, network).some((each) => taken.has(each)));
    return [{ ...claim, names }];
  });
}

function serviceNamesOn(view: ClusterView, { id, spec }: Readonly<Network>): Set<string> {
  const names = view.servicesOfNetwork(id).flatMap(({ spec: service }) => {
    const here = (service.TaskTemplate.Networks ?? service.Networks ?? []).filter(
      ({ Target }) => Target === id || Target === spec.Name,
    );
    return [
      service.Name,
      ...(settingsOf(service).compose.aliases ?? []),
      ...here.flatMap(({ Aliases }) => Aliases ?? []),
    ];
  });
  return new Set(names.map((name) => name.toLowerCase()));
}

/**
 * Returns the service names that DNS may resolve this name as. DNS accepts `web`, `tasks.web` and `web.1.TASK`, each
 * with an optional `.NETWORK` suffix.
 */
function readingsOf(name: string, { spec }: Readonly<Network>): string[] {
  const lower = name.toLowerCase();
  const suffix = `.${spec.Name.toLowerCase()}`;
  const plain = lower.endsWith(suffix) ? [lower, lower.slice(0, -suffix.length)] : [lower];
  return plain.flatMap((each) => [each, each.replace(/^tasks\./, ''), each.replace(taskSuffix, '')]);
}
