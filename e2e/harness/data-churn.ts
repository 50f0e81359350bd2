/** Takes the data project through seeded random steps on three managers, and counts the acknowledged data that is lost. */
import { setTimeout as delay } from 'node:timers/promises';
import type { VolumeHomeList } from '#libs/api-client';
import { SeededRandom } from '#libs/sim';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from './cluster.js';
import { DataProject, stack, type Role } from './data-project.js';

const nodes = [1, 2, 3];
const roles: Role[] = ['db', 'web', 'worker'];
const recoveryMs = 180_000;

export interface DataOutcome {
  rows: number;
  uploads: number;
  lostRows: number[];
  lostUploads: number[];
  /** Steps whose command failed, such as a move to a drained node. */
  refused: number;
}

type Step = () => Promise<CommandResult | void>;

class DataChurn {
  readonly cluster = new TestCluster('e2e-data', 0, nodes.length);
  readonly project = new DataProject(this.cluster);
  readonly #random: SeededRandom;
  readonly #inactive = new Set<number>();
  #renames = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.fraction() * choices.length)]!;
  }

  readonly steps: Record<string, Step> = {
    'edit a variable': () => {
      this.project.services[this.pick(roles)].release++;
      return this.#deploy();
    },
    'rename the database': () => this.#rename('db'),
    'rename an app': () => this.#rename(this.pick(['web', 'worker'])),
    'docker stack deploy': () => {
      this.project.services[this.pick(roles)].release++;
      const options = ['--prune', '--resolve-image', 'never', '-c', this.project.save()];
      return this.cluster.tryDocker(['stack', 'deploy', ...options, stack]);
    },
    scale: () => {
      const service = this.project.services[this.pick<Role>(['web', 'worker'])];
      service.replicas = this.pick([1, 2, 3]);
      return this.cluster.tryDocker([
        'service',
        'scale',
        '-d',
        `${stack}_${service.name}=${service.replicas}`,
      ]);
    },
    drain: () => this.#takeOut('drain'),
    pause: () => this.#takeOut('pause'),
    move: async () => {
      const volume = `${stack}_${this.pick(['rows', 'uploads'])}`;
      const { body } = await this.cluster.ask<VolumeHomeList>(1, 'GET', '/enxame/v1/volume-homes');
      const home = body.homes.find((item) => item.volume === volume)?.node;
      const target = this.pick(nodes.map((node) => `node-${node}`).filter((node) => node !== home));
      return this.enxame('volume', 'move', volume, '--to', target, '--replace');
    },
    'kill an agent': () => this.#kill(this.cluster.agentPid(this.pick(nodes))),
    'kill the leader': async () =>
      this.#kill(this.cluster.managerPid(await eventually(() => this.cluster.leader(nodes)))),
  };

  /** With every node up, a promotion must lose nothing. */
  useStandbys(): void {
    this.project.standby = '5s';
    this.steps['promote'] = () =>
      this.enxame('volume', 'promote', `${stack}_${this.pick(['rows', 'uploads'])}`, '--yes');
  }

  enxame(...args: string[]): Promise<CommandResult> {
    return run(process.execPath, [enxameMain, ...args], {
      env: this.cluster.dockerEnvironment(),
      timeoutMs: recoveryMs,
    });
  }

  #rename(role: Role): Promise<CommandResult> {
    this.project.services[role].name = `${role}${++this.#renames}`;
    return this.#deploy();
  }

  /**
   * While a node is unavailable, tasks may correctly wait for it, so the deployment gets a short timeout and is left
   * unfinished.
   */
  #deploy(): Promise<CommandResult> {
    this.project.save();
    return this.project.directory.tryDeploy(
      '--yes',
      '--prune',
      '--resolve-image',
      'never',
      '--timeout',
      this.#inactive.size > 0 ? '3s' : '2m',
    );
  }

  #takeOut(availability: string): Promise<CommandResult> {
    const node = this.pick(nodes);
    this.#inactive.add(node);
    return this.cluster.tryDocker(['node', 'update', '--availability', availability, `node-${node}`]);
  }

  async #kill(pid: number): Promise<void> {
    process.kill(pid, 'SIGKILL');
    await delay(200);
    for (const node of nodes)
      await eventually(
        `node ${node}`,
        recoveryMs,
        async () => (await this.cluster.ask(node, 'GET', '/nodes')).status === 200,
      );
    await this.cluster.allReachable(nodes, nodes.length, recoveryMs);
  }

  /** Activates all nodes, finishes the deployment, and waits until both clients have written again. */
  async recover(): Promise<void> {
    for (const node of this.#inactive)
      await eventually(() =>
        this.cluster.docker(['node', 'update', '--availability', 'active', `node-${node}`]),
      );
    this.#inactive.clear();
    const { code, stdout, stderr } = await this.#deploy();
    if (code !== 0) throw new Error(`cannot deploy on a healthy cluster:\n${stdout}${stderr}`);
    const { rows, uploads } = this.project;
    const [rowsBefore, uploadsBefore] = [rows.acknowledged, uploads.length];
    await eventually('a new row', recoveryMs, () => rows.acknowledged > rowsBefore);
    await eventually('a new upload', recoveryMs, () => uploads.length > uploadsBefore);
  }
}

/** No kind of step comes again until all have come. After every five, the project must recover. */
export async function churnData(
  seed: number,
  steps: number,
  log: (line: string) => void,
  { withStandbys = false } = {},
): Promise<DataOutcome> {
  const churn = new DataChurn(seed);
  if (withStandbys) churn.useStandbys();
  const { cluster, project } = churn;
  let refused = 0;
  try {
    await cluster.up();
    await project.importImages();
    project.startClients();
    await churn.recover();
    let left: string[] = [];
    for (let step = 1; step <= steps; step++) {
      if (left.length === 0) left = Object.keys(churn.steps);
      const name = churn.pick(left);
      left = left.filter((other) => other !== name);
      const result = await churn.steps[name]!();
      if (result?.code) refused++;
      const failure = result?.code
        ? (result.stdout + result.stderr).trim().split('\n').slice(-2).join(' ')
        : 'done';
      log(`${step}. ${name}: ${failure}`);
      if (step % 5 === 0 || step === steps) await churn.recover();
    }
    await project.stopClients();
    // The worker needs a moment for the last uploads. Those that it never copies are reported below.
    await eventually(async () => (await project.lostUploads()).length === 0).catch(() => undefined);
    const [lostRows, lostUploads] = [await project.rows.lost(), await project.lostUploads()];
    return {
      rows: project.rows.acknowledged,
      uploads: project.uploads.length,
      lostRows,
      lostUploads,
      refused,
    };
  } catch (error) {
    log((await churn.enxame('status')).stdout);
    log((await cluster.tryDocker(['stack', 'ps', '--no-trunc', stack])).stdout);
    throw error;
  } finally {
    await project.stopClients();
    project.directory.remove();
    await cluster.end();
  }
}
