/** The cable between machines: a switch in a network namespace of its own, a client, and a host of a neighbouring subnet. */
import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { run, type CommandResult } from '../harness/cluster.js';

/** Of the machines' subnet 10.0.1.0/24. The gateway is the switch's own namespace. */
export const gatewayAddress = '10.0.1.1';
export const clientAddress = '10.0.1.9';
/** In the neighbouring subnet 10.0.0.0/24 behind the gateway, where Docker's overlay networks begin. */
export const neighbourAddress = '10.0.0.2';

export class NetworkSegment {
  readonly gateway: string;
  readonly client: string;

  /** `name`: at most 8 letters, for it names links too. */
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

  /** A namespace with `eth0` on the switch, without an address. */
  addMachine(machine: string): void {
    addNamespace(this.namespaceOf(machine));
    this.#plugIn(this.namespaceOf(machine), machine);
  }

  /** Its end on the switch goes with it. */
  removeMachine(machine: string): void {
    removeNamespace(this.namespaceOf(machine));
  }

  /** What DHCP would do. */
  giveAddress(namespace: string, address: string): void {
    ip('-n', namespace, 'addr', 'add', `${address}/24`, 'dev', 'eth0');
    ip('-n', namespace, 'route', 'replace', 'default', 'via', gatewayAddress);
  }

  takeAddress(namespace: string, address: string): void {
    ip('-n', namespace, 'addr', 'del', `${address}/24`, 'dev', 'eth0');
  }

  /** From the client's machine, which knows nothing of the cluster. */
  fromClient(command: string, ...args: string[]): Promise<CommandResult> {
    return run('ip', ['netns', 'exec', this.client, command, ...args]);
  }

  /** Sends up to 100 requests a second until it is stopped, each on a new connection. Use curl's patterns in `url` for several machines. */
  askAll(url: string): { stop(): Promise<{ sent: number; failures: string[] }> } {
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
        for (const line of (stdout || stderr).trim().split('\n'))
          said.push(line === '200' ? line : `${time} ${line}`);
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

  #plugIn(namespace: string, name: string): void {
    // The kernel takes the namespace of a machine that was switched off apart in its own time, and the cable with it: it may
    // go between a look and its removal.
    try {
      if (hasLink(this.gateway, name)) ip('-n', this.gateway, 'link', 'del', name);
    } catch (error) {
      if (hasLink(this.gateway, name)) throw error;
    }
    ip('-n', this.gateway, 'link', 'add', name, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
    ip('-n', this.gateway, 'link', 'set', name, 'master', 'switch', 'up');
    // A network card has an address of its own, which udevd leaves alone.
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
