/**
 * Containers need IP forwarding, but that would also let any neighbour route through the machine's other interfaces. If
 * the machine did not forward before, a separate table drops that traffic.
 */
import { tableName } from '#libs/balancer';
import { mustRun, runCommand } from './command.js';
import { ownDevices, readSysctlFiles } from './interface-managers.js';
import { forwardingOf, type Family, type Forwarding } from './sysctls.js';

const nftFamilies = { ipv4: 'ip', ipv6: 'ip6' } as const;

const forwardingSettings = {
  ipv4: /^\s*-?net[./]ipv4[./](?:ip_forward|conf[./]all[./]forwarding)\s*=\s*(\d+)/gm,
  ipv6: /^\s*-?net[./]ipv6[./]conf[./]all[./]forwarding\s*=\s*(\d+)/gm,
} as const;

/** Returns true if the last relevant setting in these sysctl files enables forwarding. */
export function turnsOnForwarding(family: Family, files: readonly string[]): boolean {
  const last = [...files.join('\n').matchAll(forwardingSettings[family])].at(-1);
  return Number(last?.[1] ?? 0) !== 0;
}

/**
 * Accepts traffic that other programs manage: Docker, libvirt and LXD filter their own bridges, and marked or
 * translated packets have matched someone's rules.
 */
function guardRules(tag: string): string[] {
  return [
    'ct state established,related accept',
    ...ownDevices(tag).flatMap((device) => [`iifname "${device}" accept`, `oifname "${device}" accept`]),
    'meta iifkind "bridge" accept',
    'meta oifkind "bridge" accept',
    'ct status dnat accept',
    'ct mark != 0 accept',
    'meta mark != 0 accept',
    'counter drop',
  ];
}

export class RoutingGuard {
  readonly #tag: string;
  readonly #stateDir: string;
  /** Whether the kernel has the table. */
  readonly #isGuarded = new Map<Family, boolean>();

  constructor({ tag, stateDir }: { tag: string; stateDir: string }) {
    this.#tag = tag;
    this.#stateDir = stateDir;
  }

  #table(family: Family): string {
    return `${nftFamilies[family]} ${tableName(this.#tag)}-routing`;
  }

  /** Call before forwarding is turned on. */
  async prepare(family: Family): Promise<void> {
    await this.#set(family, await this.#isNeeded(family, ['off', 'by the node']));
  }

  /** Call before IPv4 forwarding is turned on. IPv6 forwarding may still be on from an earlier agent. */
  async start(): Promise<void> {
    await this.prepare('ipv4');
    await this.#set('ipv6', await this.#isNeeded('ipv6', ['by the node']));
  }

  /** Follows the administrator's sysctl files, and restores a table that was flushed. */
  async audit(): Promise<void> {
    for (const [family, isGuarded] of this.#isGuarded) {
      const isNeeded = await this.#isNeeded(family, isGuarded ? ['off', 'by the node'] : ['by the node']);
      const isThere =
        isGuarded && (await runCommand('nft', [`list table ${this.#table(family)}`])).stdout.includes('drop');
      if (isNeeded !== isThere) await this.#set(family, isNeeded);
    }
  }

  async remove(): Promise<void> {
    for (const family of ['ipv4', 'ipv6'] as const) await this.#set(family, false);
    this.#isGuarded.clear();
  }

  async #isNeeded(family: Family, when: readonly Forwarding[]): Promise<boolean> {
    if (!when.includes(await forwardingOf(this.#stateDir, family))) return false;
    return !turnsOnForwarding(family, await readSysctlFiles());
  }

  async #set(family: Family, isGuarded: boolean): Promise<void> {
    const table = this.#table(family);
    if (isGuarded) {
      const chain = `chain forward { type filter hook forward priority filter; ${guardRules(this.#tag).join('; ')}; }`;
      await mustRun(
        'nft',
        ['-f', '-'],
        `add table ${table}\ndelete table ${table}\ntable ${table} { ${chain}; }\n`,
      );
    }
    // Errors are ignored, because the table may not exist or the kernel may lack IPv6.
    else await runCommand('nft', [`delete table ${table}`]);
    this.#isGuarded.set(family, isGuarded);
  }
}
