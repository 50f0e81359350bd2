/**
 * Tracks cluster networks whose overlay devices the kernel refuses to create, because another cluster in this namespace
 * uses their VNIs on the same port, or another program has the port. The rest of the node works without them, and they
 * are retried periodically.
 */
import { EnxameError, type NetworkItem } from '#libs/model';
import { overlap, parsePrefix } from '../ipv4.js';
import { partsOf } from '../subnet-parts.js';
import type { NetworkProgram } from '../contract.js';
import { overlayDevice } from './names.js';
import { overlayDevicesUp } from './observed-state.js';

/** The messages of old and new versions of `ip` for EEXIST and EADDRINUSE. */
const takenPattern = /File exists|VNI already exists|Address already in use/;

const noWireGuard = 'this node has no WireGuard (install wireguard-tools and the kernel module)';

export class RefusedOverlays {
  readonly #ownSubnets: () => readonly string[];
  readonly #hasEncryption: () => boolean;
  readonly #tag: string;
  readonly #tell: (reason: string) => void;
  readonly #devices = new Set<string>();
  /**
   * True during a retry. Refused networks are then included in the program again, but no container joins them until
   * their devices exist.
   */
  #isTrying = false;
  #reason = '';
  /** The last reason that was logged. It is not repeated until the problem has been resolved. */
  #told = '';

  /** `ownSubnets` returns the subnets of node-local networks, which take precedence. */
  constructor(
    tag: string,
    tell: (reason: string) => void,
    ownSubnets: () => readonly string[],
    hasEncryption: () => boolean,
  ) {
    this.#ownSubnets = ownSubnets;
    this.#hasEncryption = hasEncryption;
    this.#tag = tag;
    this.#tell = tell;
  }

  get hasAny(): boolean {
    return this.#devices.size > 0;
  }

  /** The program without refused networks. */
  without(program: NetworkProgram): NetworkProgram {
    if (!this.hasAny || this.#isTrying) return program;
    return { ...program, networks: program.networks.filter((network) => !this.#isRefused(network)) };
  }

  /**
   * Returns the program without networks that this machine cannot encrypt, or that overlap a node-local network,
   * because the balancer's sets reject overlapping subnets.
   */
  withoutClashes(program: NetworkProgram): NetworkProgram {
    const networks = program.networks.filter(
      (network) => !this.#clashes(network) && (!network.encrypted || this.#hasEncryption()),
    );
    return networks.length === program.networks.length ? program : { ...program, networks };
  }

  /** After a failure, records which of these new devices are missing. Returns true if any are. */
  async note(devices: readonly string[], failure: string, port: number): Promise<boolean> {
    if (devices.length === 0) return false;
    const up = await overlayDevicesUp();
    const missing = devices.filter((device) => !up.has(device));
    if (missing.length === 0) return false;
    if (this.#isTrying) this.#devices.clear();
    this.#isTrying = false;
    for (const device of missing) this.#devices.add(device);
    this.#reason = takenPattern.test(failure)
      ? `UDP port ${port} is in use on this machine by another cluster or program. Free the port, or create the cluster ` +
        'with another port: docker swarm init --data-path-port'
      : failure;
    if (this.#told !== this.#reason) this.#tell(this.#reason);
    this.#told = this.#reason;
    return true;
  }

  /** Throws `unavailable`, with the reason, if the network cannot be used on this node. */
  require(network: NetworkItem): void {
    if (this.#clashes(network))
      throw new EnxameError(
        'unavailable',
        `network ${network.name} is not available on this node: its subnet ${network.subnet} overlaps a local network`,
      );
    if (network.encrypted && !this.#hasEncryption())
      throw new EnxameError('unavailable', `network ${network.name} is encrypted, but ${noWireGuard}`);
    if (!this.#isRefused(network)) return;
    throw new EnxameError(
      'unavailable',
      `network ${network.name} is not available on this node: ${this.#reason}`,
    );
  }

  async tryAgain(bring: () => Promise<void>): Promise<void> {
    this.#isTrying = true;
    try {
      await bring();
      if (!this.#isTrying) return;
      this.#devices.clear();
      this.#told = '';
    } finally {
      this.#isTrying = false;
    }
  }

  #clashes(network: NetworkItem): boolean {
    const own = this.#ownSubnets().flatMap((text) => parsePrefix(text) ?? []);
    const asked = partsOf(network).flatMap(({ subnet }) => parsePrefix(subnet) ?? []);
    return own.some((one) => asked.some((other) => overlap(one, other)));
  }

  #isRefused({ vni }: NetworkItem): boolean {
    return this.#devices.has(overlayDevice(this.#tag, vni));
  }
}
