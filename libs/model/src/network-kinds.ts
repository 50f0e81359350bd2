import { isNodeLocal } from './docker-spec.js';
import type { Network } from './objects.js';

/** The kinds of networks that the store indexes, so that they are found without a scan. */
export const networkKinds = {
  ingress: ({ spec }) => spec.Ingress === true,
  /** Overlays that the allocator has not yet given a subnet and a VNI. */
  waiting: ({ spec, subnet, vni }) => !isNodeLocal(spec) && (subnet === undefined || vni === undefined),
  /** The user has specified a subnet. */
  chosen: ({ spec }) => spec.IPAM?.Config?.some(({ Subnet }) => Subnet) === true,
} as const satisfies Record<string, (network: Readonly<Network>) => boolean>;

export type NetworkKind = keyof typeof networkKinds;
