/**
 * Encrypted links to the other nodes, through one WireGuard device that exists only while it is needed. The VXLAN
 * devices of encrypted networks are bound to it, so the kernel sends their packets through it or not at all. Other
 * networks use it for individual nodes.
 *
 * Each node generates its own key, and the managers distribute the public half. A new key takes effect when the program
 * contains it. Until then, the other nodes know only the previous one. If the program itself arrives over these links,
 * the others may switch to the new key first, so a node that hears from no manager tries both keys.
 */
import { replaceDurably } from '#libs/files';
import { containerTable } from '#libs/model';
import { generateKeyPairSync } from 'node:crypto';
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { EncryptedTraffic, NetworkProgram } from '../contract.js';
import { isIpv6 } from '../ipv6.js';
import { encryptionOverheadBytes } from '../underlay.js';
import { mustRun, runCommand } from './command.js';
import { encryptedDevice, rulePriorities } from './names.js';
import {
  encryptedTraffic,
  linkConfiguration,
  needsLinks,
  reachedIn,
  receivedIn,
  type LinkKey,
} from './link-plan.js';
import { hasDevice } from './observed-state.js';
import { acceptAnySource } from './sysctls.js';

export interface EncryptedLinksOptions {
  tag: string;
  markBase: number;
  stateDir: string;
}

export class EncryptedLinks {
  readonly #device: string;
  readonly #file: string;
  readonly #markBase: number;
  /** The key that the other nodes know, and possibly its successor. Empty if this machine has no WireGuard. */
  #keys: LinkKey[] = [];
  /** The index of the key in use. */
  #used = 0;
  /** The total received from all nodes, at the last check. */
  #receivedBytes = 0;
  /** The configuration that was last applied to the device. */
  #told = '';
  #program: NetworkProgram | undefined;

  constructor({ tag, markBase, stateDir }: EncryptedLinksOptions) {
    this.#markBase = markBase;
    this.#device = encryptedDevice(tag);
    this.#file = join(stateDir, 'link-keys.json');
  }

  /** Undefined if this machine has no WireGuard. */
  get publicKey(): string | undefined {
    return this.#keys.at(-1)?.publicKey;
  }

  async start(): Promise<void> {
    if (!(await this.#hasWireGuard())) return;
    const kept = await this.#load();
    this.#keys = kept ?? [newLinkKey()];
    if (kept === undefined) await this.#save();
  }

  /**
   * Returns undefined if the file is missing or unreadable. `start` then generates a new key, which the managers
   * distribute.
   */
  async #load(): Promise<LinkKey[] | undefined> {
    try {
      return JSON.parse(await readFile(this.#file, 'utf8')) as LinkKey[];
    } catch {
      return undefined;
    }
  }

  /**
   * Generates the next key. The current one stays in use until the other nodes know the new one. An existing next key
   * is kept, because they may already know it.
   */
  async renew(): Promise<void> {
    const [current, next] = this.#keys;
    if (current === undefined || next !== undefined) return;
    this.#keys = [current, newLinkKey()];
    this.#used = 0;
    await this.#save();
  }

  /**
   * Makes the next `reconcile` use the other key. Returns false, and keeps the key, if there is only one key or no
   * device, or if traffic is arriving from other nodes.
   */
  async turnToOtherKey(): Promise<boolean> {
    if (this.#keys.length < 2 || !hasDevice(this.#device)) return false;
    const { stdout } = await runCommand('wg', ['show', this.#device, 'transfer']);
    const before = this.#receivedBytes;
    this.#receivedBytes = receivedIn(stdout);
    if (this.#receivedBytes !== before) return false;
    this.#used = 1 - this.#used;
    return true;
  }

  /** Describes the encryption that the latest program specifies. */
  traffic(): EncryptedTraffic {
    return this.#program === undefined ? { warnings: [] } : encryptedTraffic(this.#program);
  }

  /** The device's name, if it exists. */
  get device(): string | undefined {
    return this.publicKey !== undefined && hasDevice(this.#device) ? this.#device : undefined;
  }

  /** Call before creating the networks' devices. Returns true if the WireGuard device was newly created. */
  async reconcile(program: NetworkProgram, underlayMtu: number): Promise<boolean> {
    this.#program = program;
    if (!needsLinks(program)) {
      await this.remove();
      return false;
    }
    const own = program.peers.find(({ id }) => id === program.self);
    const place = this.#keys.findIndex(({ publicKey }) => publicKey === own?.linkKey);
    if (place > 0) {
      this.#keys = this.#keys.slice(place);
      this.#used = 0;
      await this.#save();
    }
    const key = this.#keys[this.#used];
    if (key === undefined) return false;
    const isNew = !hasDevice(this.#device);
    if (isNew) {
      const address = own?.address ?? '';
      const mtu = String(underlayMtu - encryptionOverheadBytes(address));
      await mustRun('ip', ['link', 'add', this.#device, 'mtu', mtu, 'type', 'wireguard']);
      await mustRun('ip', ['link', 'set', this.#device, 'up']);
      await acceptAnySource(this.#device);
      if (isIpv6(address)) await this.#leadIpv6();
      this.#told = '';
    }
    const configuration = linkConfiguration(program, key);
    if (configuration === this.#told) return isNew;
    const { stdout } = await runCommand('wg', ['show', this.#device, 'latest-handshakes']);
    const words = linkConfiguration(program, key, reachedIn(stdout, Date.now()));
    // Keys never go on a command line. `wg` must open a file, and Node's pipes are sockets, which cannot be opened, so
    // `cat` supplies a real pipe.
    await mustRun('sh', ['-c', 'cat | wg syncconf "$0" /proc/self/fd/0', this.#device], words);
    this.#told = configuration;
    return isNew;
  }

  /**
   * Adds a route and a rule for IPv6 packets from sockets that are bound to the WireGuard device. In IPv4, binding is
   * enough to send through a device, but IPv6 still follows the routes.
   */
  async #leadIpv6(): Promise<void> {
    await this.#forgetIpv6();
    const table = String(containerTable(this.#markBase));
    const { overlay } = rulePriorities(this.#markBase);
    await mustRun('ip', ['-6', 'route', 'replace', 'default', 'dev', this.#device, 'table', table]);
    const rule = ['pref', String(overlay), 'oif', this.#device, 'lookup', table, 'protocol', 'kernel'];
    await mustRun('ip', ['-6', 'rule', 'add', ...rule]);
  }

  async #forgetIpv6(): Promise<void> {
    await runCommand('ip', ['-6', 'rule', 'del', 'pref', String(rulePriorities(this.#markBase).overlay)]);
  }

  async remove(): Promise<void> {
    if (!hasDevice(this.#device)) return;
    await runCommand('ip', ['link', 'del', this.#device]);
    await this.#forgetIpv6();
  }

  async destroy(): Promise<void> {
    await this.remove();
    await rm(this.#file, { force: true });
  }

  /**
   * Tests for WireGuard by creating a device. Nothing else is reliable, because the module may be built in or loaded on
   * demand.
   */
  async #hasWireGuard(): Promise<boolean> {
    const works = async (program: string, ...words: string[]): Promise<boolean> =>
      runCommand(program, words).then(
        ({ code }) => code === 0,
        () => false,
      );
    if (!(await works('wg', '--version'))) return false;
    if (hasDevice(this.#device)) return true;
    if (!(await works('ip', 'link', 'add', this.#device, 'type', 'wireguard'))) return false;
    return works('ip', 'link', 'del', this.#device);
  }

  #save(): Promise<void> {
    return replaceDurably(this.#file, JSON.stringify(this.#keys), { mode: 0o600 });
  }
}

export function newLinkKey(): LinkKey {
  const { d = '', x = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  const base64 = (text: string): string => Buffer.from(text, 'base64url').toString('base64');
  return { privateKey: base64(d), publicKey: base64(x) };
}
