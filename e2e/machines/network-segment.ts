/**
 * The network between machines: a switch in its own network namespace, a client, and a host in a neighbouring subnet.
 */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { run, type CommandResult } from '../harness/cluster.js';

/** Addresses in the machines' subnet, 10.0.1.0/24. The gateway is the switch's own namespace. */
export const gatewayAddress = '10.0.1.1';
export const clientAddress = '10.0.1.9';
/**
 * In the neighbouring subnet 10.0.0.0/24 behind the gateway, which is also the first subnet of Docker's overlay address
 * pool.
 */
export const neighbourAddress = '10.0.0.2';

export class NetworkSegment {
  readonly gateway: string;
  readonly client: string;

  /** `name` has at most 8 letters, because it is also used in link names. */
  constructor(readonly name: string) {
    this.gateway = `${name}-gateway`;
    this.client = `${name}-client`;
  }

  namespaceOf(machine: string): string {
    return `${this.name}-${machine}`;
  }

  create(): void {
    this.remove();
    addNamespace(this.gateway);
    ip('-n', this.gateway, 'link', 'add', 'switch', 'type', 'bridge');
    ip('-n', this.gateway, 'addr', 'add', `${gatewayAddress}/24`, 'dev', 'switch');
    ip('-n', this.gateway, 'link', 'set', 'switch', 'up');
    ip('-n', this.gateway, 'link', 'add', 'neighbour', 'type', 'bridge');
    ip('-n', this.gateway, 'addr', 'add', `${neighbourAddress}/24`, 'dev', 'neighbour');
    ip('-n', this.gateway, 'link', 'set', 'neighbour', 'up');
    addNamespace(this.client);
    this.#plugIn(this.client, 'client');
    this.giveAddress(this.client, clientAddress);
  }

  remove(): void {
    for (const namespace of [this.gateway, this.client]) removeNamespace(namespace);
  }

  /** Creates a namespace whose `eth0` is connected to the switch and has no address. */
  addMachine(machine: string): void {
    addNamespace(this.namespaceOf(machine));
    this.#plugIn(this.namespaceOf(machine), machine);
  }

  /** Unplugs it first, because open sockets keep a removed namespace alive, and it would go on answering. */
  removeMachine(machine: string): void {
    if (existsSync(`/run/netns/${this.gateway}`)) this.#unplug(machine);
    removeNamespace(this.namespaceOf(machine));
  }

  /** Assigns an address and a default route, as DHCP would. */
  giveAddress(namespace: string, address: string): void {
    ip('-n', namespace, 'addr', 'add', `${address}/24`, 'dev', 'eth0');
    ip('-n', namespace, 'route', 'replace', 'default', 'via', gatewayAddress);
  }

  takeAddress(namespace: string, address: string): void {
    ip('-n', namespace, 'addr', 'del', `${address}/24`, 'dev', 'eth0');
  }

  /** Runs a command on the client machine, which is not part of the cluster. */
  fromClient(command: string, ...args: string[]): Promise<CommandResult> {
    return run('ip', ['netns', 'exec', this.client, command, ...args]);
  }

  /** Sends up to 100 requests a second until it is stopped, each on a new connection. Use curl's patterns in `url` for several machines. */
  askAll(
    url: string,
    onFailure?: (line: string) => void,
  ): { stop(): Promise<{ sent: number; failures: string[] }> } {
    const options = [
      '-s',
      '--rate',
      '100/s',
      '-m',
      '20',
      '-o',
      '/dev/null',
      '-H',
      'Connection: close',
      '-w',
      '%{http_code}%{errormsg}\\n',
    ];
    const ask = ['exec', this.client, 'curl', ...options, `${url}?[1-10]`];
    let isOver = false;
    const said: string[] = [];
    const asking = (async () => {
      while (!isOver) {
        const { stdout, stderr } = await run('ip', ['netns', ...ask]);
        const time = new Date().toISOString().slice(11, 19);
        for (const line of (stdout || stderr).trim().split('\n')) {
          said.push(line === '200' ? line : `${time} ${line}`);
          if (line !== '200') onFailure?.(line);
        }
      }
    })();
    return {
      stop: async () => {
        isOver = true;
        await asking;
        return { sent: said.length, failures: said.filter((line) => line !== '200') };
      },
    };
  }

  #unplug(name: string): void {
    // The kernel destroys a stopped machine's namespace and its veth asynchronously, so the link may disappear between
    // the check and the deletion.
    try {
      if (hasLink(this.gateway, name)) ip('-n', this.gateway, 'link', 'del', name);
    } catch (error) {
      if (hasLink(this.gateway, name)) throw error;
    }
  }

  #plugIn(namespace: string, name: string): void {
    this.#unplug(name);
    ip('-n', this.gateway, 'link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    ip('-n', this.gateway, 'link', 'set', name, 'master', 'switch', 'up');
    // Set the MAC address explicitly, so that udevd leaves it alone, as it does for a real network card.
    const { address } = JSON.parse(ip('-n', namespace, '-j', 'link', 'show', 'eth0'))[0] as {
      address: string;
    };
    ip('-n', namespace, 'link', 'set', 'eth0', 'address', address, 'up');
    ip('-n', namespace, 'link', 'set', 'lo', 'up');
  }
}

function addNamespace(name: string): void {
  removeNamespace(name);
  ip('netns', 'add', name);
}

function removeNamespace(name: string): void {
  if (existsSync(`/run/netns/${name}`)) ip('netns', 'del', name);
}

function hasLink(namespace: string, name: string): boolean {
  return (JSON.parse(ip('-n', namespace, '-j', 'link')) as { ifname: string }[]).some(
    ({ ifname }) => ifname === name,
  );
}

function ip(...args: string[]): string {
  return execFileSync('ip', args, { encoding: 'utf8', stdio: 'pipe' });
}
