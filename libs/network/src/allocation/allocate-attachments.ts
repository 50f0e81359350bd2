/** Allocates addresses for standalone containers that are attached to cluster networks. */
import type { Attachment, Change, ClusterView, Network, NetworkId } from '#libs/model';
import { formatIpv4, parseIpv4 } from '../ipv4.js';
import { isIpv6 } from '../ipv6.js';
import { ipv4TwinOf } from '../overlay-ipv6.js';
import { subnetsOf } from '../subnet-parts.js';
import { addressSpaces, type AddressSpace } from './address-space.js';

/**
 * Allocates an address for each attachment that lacks one, from its node's blocks, as for tasks. A failure is recorded
 * with its reason and is final. The container's next start requests an address again.
 */
export function allocateAttachments(view: ClusterView): Change[] {
  const waiting = view.waitingAttachments();
  if (waiting.length === 0) return [];
  const spaces = addressSpaces(view, new Set<NetworkId>(waiting.map(({ networkId }) => networkId)));
  const changes: Change[] = [];
  for (const attachment of waiting) {
    const space = spaces.get(attachment.networkId);
    // A new network gets its subnet in the next pass.
    if (space === undefined) continue;
    const address = addressFor(space, withIpv4(view.networks.get(attachment.networkId), attachment));
    const fields = typeof address === 'string' ? { error: address } : { address: formatIpv4(address) };
    changes.push({ op: 'patch', table: 'attachments', id: attachment.id, fields });
  }
  for (const space of spaces.values()) changes.push(...space.changes());
  return changes;
}

/** A request for an IPv6 address is converted into one for its IPv4 twin. */
function withIpv4(
  network: Readonly<Network> | undefined,
  attachment: Readonly<Attachment>,
): Readonly<Attachment> {
  const { wanted } = attachment;
  if (network?.subnet === undefined || wanted === undefined || !isIpv6(wanted.address)) return attachment;
  const [address] = subnetsOf({ ...network, subnet: network.subnet }).flatMap(
    (subnets) => ipv4TwinOf(subnets, wanted.address) ?? [],
  );
  return address === undefined ? attachment : { ...attachment, wanted: { ...wanted, address } };
}

function addressFor(space: AddressSpace, { id, nodeId, wanted }: Readonly<Attachment>): number | string {
  const asked = parseIpv4(wanted?.address ?? '');
  if (asked !== undefined && (wanted?.isRequired || space.belongsTo(asked, nodeId)) && space.claim(asked)) {
    return asked;
  }
  if (wanted?.isRequired !== true) return space.allocate(id, nodeId);
  return space.has(asked)
    ? 'Address already in use'
    : `invalid address ${wanted.address}: It does not belong to any of this network's subnets`;
}
