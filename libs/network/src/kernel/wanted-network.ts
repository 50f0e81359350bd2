/** What the node's network is to be: the newest programs, and where the node is. The kernel is brought there by `NetworkReconciler`. */
import type { LocalProgram, NetworkProgram, NodeNetworkOptions, ServicePort } from '../contract.js';
import { innerAddress, overlayOverheadBytes } from '../underlay.js';
import { servicePortsOf } from './balancer-program.js';
import { withRoomForEncryption } from './link-plan.js';
import { canHaveIpv6 } from './local-ipv6.js';
import { withoutIpv6 } from './overlay-places.js';

export class WantedNetwork {
  /** The cluster's. Absent until one is heard, or read from the disk. */
  program: NetworkProgram | undefined;
  local: LocalProgram = { networks: [], endpoints: [] };
  /** Of the underlay. */
  address: string;
  underlayMtu = 1500;

  constructor({ address }: Pick<NodeNetworkOptions, 'address'>) {
    this.address = address;
  }

  /** Takes a program over as far as this machine can have it. */
  follow(program: NetworkProgram): void {
    this.program = withRoomForEncryption(
      canHaveIpv6() ? program : withoutIpv6(program),
      this.overlayMtu(program),
    );
  }

  /** MTU for overlays by the smallest underlay of all nodes: larger packets would be lost on the way to some of them. */
  overlayMtu(program = this.program): number {
    const others = program?.peers.flatMap(({ mtu }) => mtu ?? []) ?? [];
    return Math.min(this.underlayMtu, ...others) - overlayOverheadBytes(this.address);
  }

  /** For the node's own networks, whose packets may go on through an overlay. */
  get localMtu(): number {
    return this.underlayMtu - overlayOverheadBytes(this.address);
  }

  /** The node's own address in the overlays of this program. */
  innerAddress({ peers, self }: NetworkProgram): string {
    return innerAddress({
      address: this.address,
      index: peers.find(({ id }) => id === self)?.index ?? 0,
    });
  }

  /** Names of the bridges that are behind networks of the node's own. */
  get bridges(): string[] {
    return this.local.networks.flatMap(({ bridge }) => bridge?.device ?? []);
  }

  get publishedPorts(): ServicePort[] {
    return this.program === undefined ? [] : servicePortsOf(this.program);
  }
}
