/**
 * Networks of the cluster whose overlay devices the kernel does not make: another cluster in this namespace has their
 * numbers on the same port, or another program has the port. All else of the node works without them, and they are tried
 * again from time to time.
 */
import { EnxameError, type NetworkItem } from '#libs/model';
import { overlap, parsePrefix } from '../ipv4.js';
import { partsOf } from '../subnet-parts.js';
import type { NetworkProgram } from '../contract.js';
import { overlayDevice } from './names.js';
import { overlayDevicesUp } from './observed-state.js';

/** EEXIST and EADDRINUSE in the words of `ip`, old and new. */
const takenPattern = /File exists|VNI already exists|Address already in use/;

const noWireGuard = 'this node has no WireGuard (install wireguard-tools and the kernel module)';

export class RefusedOverlays {
  readonly #ownSubnets: () => readonly string[];
  readonly #hasEncryption: () => boolean;
  readonly #tag: string;
  readonly #tell: (reason: string) => void;
  readonly #devices = new Set<string>();
  /** Refused ones are part of the program once more; nobody gets a place on them before they are there. */
  #isTrying = false;
  #reason = '';
  /** The last reason that was logged: each is told once, until all is well. */
  #told = '';

  /** `ownSubnets`: of networks that this node alone has, which its containers find first. */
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

  /** The program without networks that this machine cannot encrypt, or that overlap the node's own: a set of the balancer holds no subnet twice. */
  withoutClashes(program: NetworkProgram): NetworkProgram {
    const networks = program.networks.filter(
      (network) => !this.#clashes(network) && (!network.encrypted || this.#hasEncryption()),
    );
    return networks.length === program.networks.length ? program : { ...program, networks };
  }

  /** Notes which of these new devices are missing after a failure. True if there are any. */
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

  /** `unavailable` with the reason. */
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
