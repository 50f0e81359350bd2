/** For kernel tests of the balancer: nodes 1 to N, each with one task of the service `web`, and a client outside. */
import { eventually } from '#libs/concurrency/testing';
import { createInterface } from 'node:readline';
import type {
  ContainerInterface,
  NetworkId,
  NodeId,
  PeerItem,
  ServiceEndpoint,
  ServiceId,
  TaskId,
} from '#libs/model';
import type { NetworkProgram, NodeNetworkOptions } from '../../contract.js';
import { mustRun } from '../command.js';
import { portsProgram, TestWorld, type TestNode } from './test-world.js';

const networkId = 'front' as NetworkId;
export const gateway = '169.254.76.1';
export const vip = { ipv4: '10.76.0.20', ipv6: 'fd76::14' };
export const taskAddress = (node: number, host = 5): string => `10.76.${node}.${host}`;

/** The cluster state that the leader would send. */
export interface ClusterState {
  /** Nodes whose task is an endpoint. Absent: all. */
  endpoints?: readonly number[];
  sleepsAfterMs?: number;
  prefersLocal?: true;
  /** A rollout's split: the nodes with the new version, and its share. */
  canary?: { nodes: readonly number[]; percent: number };
  down?: readonly number[];
  /** Absent: 8080/tcp through the ingress. */
  ports?: ServiceEndpoint['ports'];
}

/** Sends a line every 100 ms on one connection, and prints each answer and how the connection ended. */
const talker = `
  const socket = require('node:net').connect(Number(process.argv[2]), process.argv[1]);
  setInterval(() => socket.write('hello\\n'), 100);
  socket.on('data', (data) => console.log(String(data).split(' ')[0]));
  socket.on('error', (error) => { console.log(error.code); process.exit(); });`;

export class WebCluster {
  readonly world = new TestWorld();
  readonly #nodes = new Map<number, TestNode>();
  readonly #tasks = new Map<number, string>();
  readonly #keys = new Map<number, string>();
  readonly #options: { size: number; prefix: string; isEncrypted: boolean };
  #generation = 0;
  client = '';

  constructor({ size = 3, prefix = '192.0.2.', isEncrypted = false } = {}) {
    this.#options = { size, prefix, isEncrypted };
  }

  get numbers(): number[] {
    return Array.from({ length: this.#options.size }, (_, index) => index + 1);
  }

  address(node: number): string {
    return `${this.#options.prefix}${node}`;
  }

  node(number: number): TestNode {
    return this.#nodes.get(number)!;
  }

  /** The namespace of a node's task. */
  task(number: number): string {
    return this.#tasks.get(number)!;
  }

  /** Returns false if encryption was requested but the kernel has no WireGuard. */
  async start(): Promise<boolean> {
    this.client = await this.world.machine('client', this.address(9));
    await Promise.all(
      this.numbers.map(async (n) => this.#nodes.set(n, await this.world.node(`n${n}`, this.#nodeOptions(n)))),
    );
    for (const n of this.#options.isEncrypted ? this.numbers : []) {
      const key = await this.node(n).send({ verb: 'linkKey' });
      if (typeof key !== 'string') return false;
      this.#keys.set(n, key);
    }
    await this.apply({ endpoints: [] });
    await Promise.all(
      this.numbers.map(async (n) => {
        this.#tasks.set(n, await this.container(`web${n}`, n, taskAddress(n)));
        await this.world.serve(this.task(n), 80, `web${n}`, '::');
      }),
    );
    await this.apply();
    return true;
  }

  async container(name: string, node: number, address: string): Promise<string> {
    const { namespace, pid } = await this.world.running(name);
    const networks = [{ networkId, address }];
    const links = await this.node(node).send({ verb: 'interfacesFor', containerId: name, networks });
    await this.node(node).send({ verb: 'plug', pid, link: (links as ContainerInterface[])[0]!, others: [] });
    return namespace;
  }

  async restart(number: number): Promise<void> {
    await this.node(number).end();
    this.#nodes.set(number, await this.world.restart(`n${number}`, this.#nodeOptions(number)));
  }

  /** Starts a local cluster's node in the namespace of node 1. It publishes the ports for a service without tasks. */
  async startGuest(
    guest: 'public' | 'private',
    address: string,
    ports: ServiceEndpoint['ports'],
  ): Promise<TestNode> {
    const node = await this.world.restart('n1', {
      ...this.#nodeOptions(0),
      tag: 'guest',
      linkLocalGateway: '169.254.77.1',
      markBase: 0x0e100000,
      address,
      guest,
    });
    const own = this.#program(1, { endpoints: [], ports });
    const settings = { ...own.settings, dataPathPort: 4790 };
    const peers = [{ ...own.peers[0]!, address }];
    await node.send({ verb: 'apply', program: { ...own, settings, peers, networks: [] } });
    return node;
  }

  async apply(state: ClusterState = {}, nodes: readonly number[] = this.numbers): Promise<void> {
    this.#generation++;
    await Promise.all(
      nodes.map((n) => this.node(n).send({ verb: 'apply', program: this.#program(n, state) })),
    );
  }

  /** Pulls a node's cable at the switch, or puts it back. */
  async connect(number: number, isConnected: boolean): Promise<void> {
    const master = isConnected ? ['master', 'br0'] : ['nomaster'];
    await mustRun('ip', ['-n', this.world.name('lan'), 'link', 'set', `p-n${number}`, ...master]);
  }

  run(namespace: string, ...args: string[]): Promise<string> {
    return mustRun('ip', ['netns', 'exec', namespace, ...args]);
  }

  /** The nodes whose tasks a node's balancer uses for the virtual address. */
  async backends(number: number): Promise<number[]> {
    const chain = `list chain ip enxame_web vip_web_${networkId}`;
    const rules = await this.run(this.node(number).namespace, 'nft', chain);
    return this.numbers.filter((n) => rules.includes(taskAddress(n)));
  }

  async untilBackends(number: number, expected: readonly number[]): Promise<void> {
    await eventually(
      `node ${number} to use the tasks of ${expected.join(', ')}`,
      async () => (await this.backends(number)).join() === expected.join() || undefined,
    );
  }

  /** Opens six connections and returns the names of the tasks that answered. */
  async answers(from: string, address: string, port: number): Promise<string[]> {
    const seen = new Set<string>();
    for (let count = 0; count < 6; count++)
      seen.add((await this.world.ask(from, address, port))?.split(' ')[0] ?? 'nobody');
    return [...seen].sort();
  }

  /** Runs a script until the world closes. The array grows by each line that it prints. */
  script(namespace: string, script: string, ...args: string[]): string[] {
    const lines: string[] = [];
    const { stdout } = this.world.background(namespace, [process.execPath, '-e', script, ...args]);
    createInterface({ input: stdout! }).on('line', (line) => lines.push(line));
    return lines;
  }

  /** Opens a long-lived connection and resolves after its first reply. Later replies are appended to the array. */
  async talk(from: string, address: string, port: number): Promise<string[]> {
    const lines = this.script(from, talker, address, String(port));
    await eventually(`an answer from ${address}`, async () => lines[0]);
    return lines;
  }

  #nodeOptions(number: number): NodeNetworkOptions {
    const stateDir = `${this.world.stateDir}/${number}`;
    return {
      tag: 'web',
      stateDir,
      linkLocalGateway: gateway,
      markBase: 0x0e000000,
      address: this.address(number),
      dnsUpstreams: [],
      ports: { binaryPath: portsProgram, socketPath: `${stateDir}.sock` },
    };
  }

  #program(
    self: number,
    { endpoints = this.numbers, down = [], ports, sleepsAfterMs, prefersLocal, canary }: ClusterState,
  ): NetworkProgram {
    const peer = (n: number): PeerItem => ({
      kind: 'peer',
      id: `n${n}` as NodeId,
      hostname: `n${n}`,
      index: n,
      address: this.address(n),
      ...(down.includes(n) ? { isDown: true } : {}),
      ...(this.#keys.has(n) ? { linkKey: this.#keys.get(n)!, linkPort: 2378 } : {}),
    });
    const { isEncrypted } = this.#options;
    return {
      generation: this.#generation,
      self: `n${self}` as NodeId,
      settings: {
        kind: 'settings',
        id: 'settings',
        dataPathPort: 4789,
        addressPools: ['10.0.0.0/8'],
        ...(isEncrypted ? { encryptsAllLinks: true } : {}),
      },
      networks: [
        {
          kind: 'network',
          id: networkId,
          name: 'front',
          subnet: '10.76.0.0/16',
          ipv6Subnet: 'fd76::/64',
          vni: 4096,
          internal: false,
          attachable: false,
          createdAtMs: 0,
          labels: {},
          blocks: Object.fromEntries(this.numbers.map((n) => [`n${n}`, [`10.76.${n}.0/24`]])),
          ...(isEncrypted ? { encrypted: true } : {}),
        },
      ],
      peers: this.numbers.map(peer),
      balance: [
        {
          kind: 'balance',
          id: 'web' as ServiceId,
          name: 'web',
          aliases: {},
          sleepsAfterMs,
          prefersLocal,
          newPercent: canary?.percent,
          endpoint: {
            mode: 'vip',
            virtualIps: [{ networkId, address: vip.ipv4 }],
            ports: ports ?? [
              { Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080, PublishMode: 'ingress' },
            ],
          },
          endpoints: endpoints.map((n) => ({
            taskId: `web${n}` as TaskId,
            nodeId: `n${n}` as NodeId,
            slot: n,
            ...(canary?.nodes.includes(n) && { isNew: true }),
            networks: [{ networkId, address: taskAddress(n) }],
          })),
        },
      ],
    };
  }
}
