/**
 * A baseline: the best that any load balancer could reach on the same devices. Two machines are attached to a local
 * cluster's bridge, without firewall rules, NAT or connection tracking. One routes packets to its own container. The
 * other forwards packets to that container over VXLAN, and forwards the replies back.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import type { OutsideClient } from '../harness/outside-client.js';

/** The container's addresses, from the block for benchmarks (RFC 2544). */
export const bareAddresses = { routed: '198.18.0.2', passedOn: '198.18.0.3' };
const [home, entry, container] = [
  'enxame-bench-home',
  'enxame-bench-entry',
  'enxame-bench-container',
] as const;

export class BareWays {
  #server: ChildProcess | undefined;

  async start(client: OutsideClient, program: string): Promise<void> {
    const index = client.address.split('.')[2];
    const onWire = (number: number): string => `10.98.${index}.${220 + number}`;
    const { routed, passedOn } = bareAddresses;
    this.stop();
    ip([], `netns add ${home}`, `netns add ${entry}`, `netns add ${container}`);
    for (const [number, machine] of [home, entry].entries()) {
      const link = `enx${index}bare${number}`;
      ip(
        [],
        `link add ${link} type veth peer name eth0 netns ${machine}`,
        `link set ${link} master enx${index}br up`,
      );
      ip(
        ['-n', machine],
        `addr add ${onWire(number)}/24 dev eth0`,
        'link set eth0 up',
        `link add tunnel type vxlan id 1 dstport 4789 remote ${onWire(1 - number)} dev eth0`,
        `addr add 198.18.1.${1 + number}/24 dev tunnel`,
        'link set tunnel up',
      );
      execFileSync('ip', ['netns', 'exec', machine, 'sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']);
    }
    ip(
      ['-n', home],
      `link add inner type veth peer name eth0 netns ${container}`,
      'addr add 198.18.0.1/24 dev inner',
      'link set inner up',
      `route add ${onWire(2)} via 198.18.1.2`,
    );
    ip(['-n', entry], `route add ${passedOn} via 198.18.1.1`);
    ip(
      ['-n', container],
      `addr add ${routed}/24 dev eth0`,
      `addr add ${passedOn}/24 dev eth0`,
      'link set eth0 up',
      'route add default via 198.18.0.1',
    );
    await client.run('ip', ['route', 'add', routed, 'via', onWire(0)]);
    // The client uses a separate source address for this path, so that the replies are routed back through the tunnel.
    await client.run('ip', ['addr', 'add', `${onWire(2)}/24`, 'dev', 'eth0']);
    await client.run('ip', ['route', 'add', passedOn, 'via', onWire(1), 'src', onWire(2)]);
    this.#server = spawn('ip', ['netns', 'exec', container, program], { stdio: 'ignore' });
  }

  stop(): void {
    this.#server?.kill('SIGKILL');
    for (const namespace of [home, entry, container]) spawnSync('ip', ['netns', 'del', namespace]);
  }
}

function ip(options: readonly string[], ...commands: string[]): void {
  execFileSync('ip', [...options, '-batch', '-'], { input: commands.join('\n') });
}
