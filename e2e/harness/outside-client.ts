/** A client machine outside a local cluster: a network namespace on the cluster's bridge. */
import { execFileSync } from 'node:child_process';
import { run } from './cluster.js';

export interface DemoAnswer {
  task: string;
  /** `address:port` as the task sees it. */
  client: string;
}

export class OutsideClient {
  readonly address: string;
  readonly #namespace: string;
  readonly #link: string;

  /** `nodeAddress` is the address of any node of the cluster, `10.98.<index>.<node>`. */
  constructor(nodeAddress: string) {
    const index = nodeAddress.split('.')[2]!;
    this.address = `10.98.${index}.200`;
    this.#namespace = `enxame-e2e-client-${index}`;
    this.#link = `enx${index}client`;
    this.close();
    ip('netns', 'add', this.#namespace);
    ip('link', 'add', this.#link, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', this.#namespace);
    ip('link', 'set', this.#link, 'master', `enx${index}br`, 'up');
    ip('-n', this.#namespace, 'addr', 'add', `${this.address}/24`, 'dev', 'eth0');
    ip('-n', this.#namespace, 'link', 'set', 'eth0', 'up');
  }

  /** Requests the URL `count` times, each time on a new connection. */
  async answers(url: string, count: number): Promise<DemoAnswer[]> {
    const args = ['-sS', '--noproxy', '*', '--max-time', '10', '-H', 'Connection: close'];
    const urls = Array.from({ length: count }, () => url);
    const result = await this.run('curl', [...args, ...urls]);
    if (result.code !== 0) throw new Error(`curl ${url}: ${result.stderr}`);
    return result.stdout
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as DemoAnswer);
  }

  run(program: string, args: readonly string[]): ReturnType<typeof run> {
    return run('ip', ['netns', 'exec', this.#namespace, program, ...args]);
  }

  close(): void {
    // Delete the veth explicitly. The kernel would delete it only a moment after the namespace, and the next client
    // needs the same name.
    for (const args of [
      ['link', 'del', this.#link],
      ['netns', 'del', this.#namespace],
    ]) {
      try {
        ip(...args);
      } catch {
        // It did not exist.
      }
    }
  }
}

function ip(...args: string[]): void {
  execFileSync('ip', args, { stdio: 'pipe' });
}
