/**
 * A cluster of realistic machines: Enxame is installed as users install it, udevd runs, and a firewall denies incoming
 * and routed traffic. The machines have addresses in 10.0.1.0/24, and there is a client outside the cluster.
 */
import { copyFileSync, existsSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { demoImages } from '../harness/cluster.js';
import { layOutPrograms } from './installation.js';
import { Machine } from './machine.js';
import { NetworkSegment } from './network-segment.js';
import { layOutSharedKernel } from './shared-kernel.js';

/** Container layers are stored below this directory, so its file system must support overlayfs. */
const root = '/var/lib/enxame/machines';

const apiTimeoutMs = 120_000;

/** The ports that the documentation tells users to open for the cluster. */
const clusterPorts = ['2377/tcp', '2378/tcp', '4789/udp'];

/** Scripts to run before Enxame is installed, by machine number. */
export type Preparations = Readonly<Record<number, string>>;

export class MachineCluster {
  readonly segment: NetworkSegment;
  readonly #folder: string;
  readonly #machines = new Map<number, Machine>();

  constructor(readonly name: string) {
    this.#folder = join(root, name);
    this.segment = new NetworkSegment(name);
  }

  /**
   * Returns a cluster whose name is unique to this test run. The next run removes anything that this one leaves behind.
   */
  static ofThisRun(name: string): MachineCluster {
    return new MachineCluster(`${name}-${process.pid}`);
  }

  /** Removes clusters with the same base name whose test runs exited without cleaning up. */
  async #endAbandoned(): Promise<void> {
    const [, name, run] = /^(.*)-(\d+)$/.exec(this.name) ?? [];
    if (run === undefined || !existsSync(root)) return;
    for (const folder of readdirSync(root)) {
      const [, other, pid] = /^(.*)-(\d+)$/.exec(folder) ?? [];
      if (other === name && !existsSync(`/proc/${pid}`)) await new MachineCluster(folder).end();
    }
  }

  /** Machines are numbered from 1. */
  machine(number: number): Machine {
    const known = this.#machines.get(number);
    if (known) return known;
    const machine = new Machine({
      name: `machine-${number}`,
      address: `10.0.1.${10 + number}`,
      segment: this.segment,
      folder: this.#folder,
      layers: [join(this.#folder, 'layers/programs'), join(this.#folder, 'layers/shared-kernel')],
    });
    this.#machines.set(number, machine);
    return machine;
  }

  /** Boots new machines with Enxame running and the firewall on. They do not form a cluster yet. */
  async boot(count = 3, preparations: Preparations = {}): Promise<void> {
    await this.#endAbandoned();
    await this.end();
    mkdirSync(join(this.#folder, 'layers'), { recursive: true });
    layOutPrograms(join(this.#folder, 'layers/programs'));
    layOutSharedKernel(join(this.#folder, 'layers/shared-kernel'));
    this.segment.create();
    await Promise.all(Array.from({ length: count }, (_, place) => this.add(place + 1, preparations)));
  }

  /** Boots plain Debian machines, without Enxame. Resolves with the first machine. */
  async bootWithout(count = 1): Promise<Machine> {
    await this.#endAbandoned();
    await this.end();
    const layer = join(this.#folder, 'layers/shared-kernel');
    mkdirSync(layer, { recursive: true });
    layOutSharedKernel(layer);
    this.segment.create();
    const [segment, folder] = [this.segment, this.#folder];
    for (let number = 1; number <= count; number++) {
      const identity = { name: `machine-${number}`, address: `10.0.1.${10 + number}` };
      this.#machines.set(number, new Machine({ ...identity, segment, folder, layers: [layer] }));
    }
    await Promise.all([...this.#machines.values()].map((machine) => machine.boot()));
    return this.machine(1);
  }

  async add(number: number, preparations: Preparations = {}): Promise<Machine> {
    const machine = this.machine(number);
    await machine.boot();
    copyFileSync(join(demoImages, 'enxame-demo-1.tar'), join(machine.rootPath, 'root/demo.tar'));
    await machine.sh(firewall);
    const preparation = preparations[number];
    if (preparation !== undefined) await machine.sh(`set -e; ${preparation}`);
    await machine.sh('systemctl enable -q --now enxame');
    // The last step of an installation. It creates a Docker context if dockerd owns the default socket.
    const installed = await machine.until('enxame installed', apiTimeoutMs);
    if (installed.includes('--context enxame')) await machine.sh('docker context use enxame');
    return machine;
  }

  /**
   * Runs `docker swarm init` on the first machine, and joins the others as managers. The address pool for cluster
   * networks overlaps the machines' own subnet.
   */
  async form(): Promise<void> {
    const [first, ...others] = [...this.#machines.values()] as [Machine, ...Machine[]];
    await patiently(
      first,
      `docker swarm init --advertise-addr ${first.address} --default-addr-pool 10.0.0.0/8`,
    );
    const token = await first.until('docker swarm join-token -q manager', apiTimeoutMs);
    for (const other of others) {
      await patiently(other, `docker swarm join --token ${token} ${first.address}:2377`);
    }
    const managers =
      'docker node ls --format "{{.Status}} {{.ManagerStatus}}" | grep -cE "Ready (Leader|Reachable)"';
    await first.until(`test "$(${managers})" = ${this.#machines.size}`, apiTimeoutMs);
  }

  /** Loads an archive in the format of `docker save` on every machine. */
  async load(archive: Buffer): Promise<void> {
    const load = async (machine: Machine): Promise<void> => {
      machine.write('/tmp/image.tar', archive);
      await machine.sh('docker load -q -i /tmp/image.tar && rm /tmp/image.tar');
    };
    await Promise.all([...this.#machines.values()].map(load));
  }

  async end(): Promise<void> {
    const left = existsSync(this.#folder) ? readdirSync(this.#folder) : [];
    const numbers = left.flatMap((name) => /^machine-(\d+)$/.exec(name)?.[1] ?? []);
    await Promise.all(numbers.map((number) => this.machine(Number(number)).scrap()));
    this.#machines.clear();
    this.segment.remove();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Runs the command, and tolerates Docker's timeout of 20 s, because a busy machine may need longer. */
async function patiently(machine: Machine, command: string): Promise<void> {
  const { code, stderr } = await machine.trySh(command);
  if (code !== 0 && !stderr.includes('continue in the background')) throw new Error(stderr);
}

const firewall = [
  'ufw default deny incoming',
  'ufw default deny routed',
  ...clusterPorts.map((port) => `ufw allow ${port}`),
  'ufw --force enable',
  'systemctl enable -q ufw',
].join(' && ');
