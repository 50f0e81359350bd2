import { isNodeLocal } from './docker-spec.js';
import type { Network } from './objects.js';

/** Networks that are found without a look at all others. */
export const networkKinds = {
  ingress: ({ spec }) => spec.Ingress === true,
  /** Overlays that the allocator has still to give a subnet and an identifier. */
  waiting: ({ spec, subnet, vni }) => !isNodeLocal(spec) && (subnet === undefined || vni === undefined),
  /** The user has named a subnet. */
  chosen: ({ spec }) => spec.IPAM?.Config?.some(({ Subnet }) => Subnet) === true,
} as const satisfies Record<string, (network: Readonly<Network>) => boolean>;

export type NetworkKind = keyof typeof networkKinds;
