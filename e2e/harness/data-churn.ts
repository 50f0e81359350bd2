/** Takes the data project through seeded random steps on three managers, and counts the acknowledged data that is lost. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Operations, VolumeHomeList } from '#libs/api-client';
import { SeededRandom } from '#libs/sim';
import { enxameMain, eventually, run, TestCluster, type CommandResult } from './cluster.js';
import { DataProject, stack, type Role } from './data-project.js';

const nodes = [1, 2, 3];
const roles: Role[] = ['db', 'web', 'worker'];
const recoveryMs = 180_000;

export interface DataOutcome {
  rows: number;
  uploads: number;
  /** These two leave out the losses that a failover has reported. */
  lostRows: number[];
  lostUploads: number[];
  /** Rows and uploads that were lost within the time that a failover has reported. */
  reportedLosses: number;
  failovers: number;
  /** Steps whose command failed, such as a move to a drained node. */
  refused: number;
}

type Standby = Operations['listVolumeStandbys']['response']['standbys'][number];
type Promotion = Operations['getVolumePromotion']['response'];
type Step = () => Promise<CommandResult | void>;

class DataChurn {
  readonly cluster = new TestCluster('e2e-data', 0, nodes.length);
  readonly project = new DataProject(this.cluster);
  /** What each failover has reported. */
  readonly losses: { volume: string; sinceMs: number; untilMs: number }[] = [];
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
    this.project.labels = ['enxame.standby=5s', 'enxame.failover=auto'];
    this.steps['fail over'] = () => this.#failOver(`${stack}_${this.pick(['rows', 'uploads'])}`);
    this.steps['promote'] = () =>
      this.enxame('volume', 'promote', `${stack}_${this.pick(['rows', 'uploads'])}`, '--yes');
  }

  /** Hangs the daemons of the volume's home until the standbys of all its volumes have taken over. */
  async #failOver(volume: string): Promise<CommandResult | void> {
    const { cluster } = this;
    const homeIn = (list: Standby[]): string => list.find(({ volumes }) => volumes.includes(volume))!.home!;
    await this.recover();
    // The clients and the commands enter through node 1.
    if (homeIn(await this.#automaticStandbys()) === 'node-1') {
      const result = await this.enxame('volume', 'promote', volume, '--yes');
      if (result.code !== 0) return result;
    }
    const standbys = await this.#automaticStandbys();
    const home = homeIn(standbys);
    const pids = [cluster.agentPid(Number(home.at(-1))), cluster.managerPid(Number(home.at(-1)))];
    const faultAtMs = Date.now();
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    try {
      for (const name of standbys.flatMap((each) => (each.home === home ? each.volumes : []))) {
        const loss = await eventually(`the failover of ${name}`, recoveryMs, async () => {
          const { body } = await cluster.ask<Promotion>(1, 'GET', `/enxame/v1/volumes/${name}/promotion`);
          const sinceMs = Date.parse(body.lostSince!);
          const untilMs = sinceMs + body.lostSeconds! * 1_000;
          return body.from === home && untilMs > faultAtMs && { sinceMs, untilMs };
        });
        this.losses.push({ volume: name, ...loss });
      }
    } finally {
      for (const pid of pids) process.kill(pid, 'SIGCONT');
    }
    await cluster.allReachable(nodes, nodes.length, recoveryMs);
  }

  #automaticStandbys(): Promise<Standby[]> {
    return eventually('automatic standbys', recoveryMs, async () => {
      const { body } = await this.cluster.ask<{ standbys: Standby[] }>(
        1,
        'GET',
        '/enxame/v1/volume-standbys',
      );
      if (body.standbys.filter(({ isAutomatic }) => isAutomatic).length < 2)
        throw new Error(JSON.stringify(body));
      return body.standbys;
    });
  }

  /** `times` says when each write was acknowledged. */
  unreported(volume: string, lost: readonly number[], times: ReadonlyMap<number, number>): number[] {
    const own = this.losses.filter((loss) => loss.volume === `${stack}_${volume}`);
    return lost.filter(
      (id) => !own.some(({ sinceMs, untilMs }) => sinceMs <= times.get(id)! && times.get(id)! <= untilMs),
    );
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
    // A deployment does not wait for an unchanged service that was down before it, and exits 1.
    const { code, stdout, stderr } = await eventually('the unchanged services', recoveryMs, async () => {
      const result = await this.#deploy();
      return !(result.stdout + result.stderr).includes('as before this deployment') && result;
    });
    if (code !== 0) throw new Error(`cannot deploy on a healthy cluster:\n${stdout}${stderr}`);
    const { rows, uploads } = this.project;
    const [rowsBefore, uploadsBefore] = [rows.acknowledged, uploads.size];
    await eventually('a new row', recoveryMs, () => rows.acknowledged > rowsBefore);
    await eventually('a new upload', recoveryMs, () => uploads.size > uploadsBefore);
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
    await eventually(
      async () => churn.unreported('uploads', await project.lostUploads(), project.uploads).length === 0,
    ).catch(() => undefined);
    const [missingRows, missingUploads] = [await project.rows.lost(), await project.lostUploads()];
    const lostRows = churn.unreported('rows', missingRows, project.rows.times);
    const lostUploads = churn.unreported('uploads', missingUploads, project.uploads);
    return {
      rows: project.rows.acknowledged,
      uploads: project.uploads.size,
      lostRows,
      lostUploads,
      reportedLosses: missingRows.length + missingUploads.length - lostRows.length - lostUploads.length,
      failovers: churn.losses.length,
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
