/**
 * The desired state of the node's network: the latest programs and the node's address. `NetworkReconciler` applies it
 * to the kernel.
 */
import type { LocalProgram, NetworkProgram, NodeNetworkOptions, ServicePort } from '../contract.js';
import { innerAddress, overlayOverheadBytes } from '../underlay.js';
import { servicePortsOf } from './balancer-program.js';
import { withRoomForEncryption } from './link-plan.js';
import { canHaveIpv6 } from './local-ipv6.js';
import { withoutIpv6 } from './overlay-interfaces.js';

export class WantedNetwork {
  /** The cluster's program. Undefined until one is received or read from disk. */
  program: NetworkProgram | undefined;
  local: LocalProgram = { networks: [], endpoints: [] };
  /** The node's underlay address. */
  address: string;
  underlayMtu = 1500;

  constructor({ address }: Pick<NodeNetworkOptions, 'address'>) {
    this.address = address;
  }

  /** Stores a program, adapted to this machine's IPv6 support and MTU. */
  follow(program: NetworkProgram): void {
    this.program = withRoomForEncryption(
      canHaveIpv6() ? program : withoutIpv6(program),
      this.overlayMtu(program),
    );
  }

  /**
   * Returns the overlay MTU, based on the smallest underlay MTU of all nodes. Larger packets would be lost on the way
   * to some of them.
   */
  overlayMtu(program = this.program): number {
    const others = program?.peers.flatMap(({ mtu }) => mtu ?? []) ?? [];
    return Math.min(this.underlayMtu, ...others) - overlayOverheadBytes(this.address);
  }

  /** The MTU of node-local networks, whose packets may be forwarded through an overlay. */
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

  /** The names of the bridges of node-local networks. */
  get bridges(): string[] {
    return this.local.networks.flatMap(({ bridge }) => bridge?.device ?? []);
  }

  get publishedPorts(): ServicePort[] {
    return this.program === undefined ? [] : servicePortsOf(this.program);
  }
}
