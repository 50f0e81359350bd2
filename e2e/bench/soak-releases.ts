/**
 * The soak's releases: deployments, undos and watched updates of good and bad versions, one after another. The soak
 * knows which versions are bad, and compares every exit code with that, with the record and with the running tasks.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Operations } from '#libs/api-client';
import { SeededRandom } from '#libs/sim';
import type { MachineCluster } from '../machines/cluster.js';
import type { Machine } from '../machines/machine.js';

type Deployment = Operations['getDeployment']['response'];
type Quality = 'good' | 'crashing' | 'late-crashing';

export const stackPort = 8091;
/** Matches the alerts that bad versions are meant to cause. */
export const releasedNames = /\b(shop|solo)(\b|_)/;

const commandMsMax = 600_000;
const monitorSeconds = 5;
const lateCrashMs = 3_500;
const stackServices = ['shop_api', 'shop_worker'];

/**
 * The API is under load, so it only ever crashes before it is healthy: a task that crashes later takes its connections
 * with it, whatever the cluster does. The worker crashes late, when the API has already been updated.
 */
function composeFile(release: number, quality: Quality): string {
  const service = (replicas: number, environment = {}) => ({
    image: `enxame/demo:${(release % 2) + 1}`,
    environment: { RELEASE: release, ...environment },
    deploy: { replicas, update_config: { order: 'start-first', monitor: `${monitorSeconds}s` } },
  });
  const services = {
    migrate: {
      image: 'enxame/demo:1',
      environment: { RELEASE: release, DEMO_EXIT_AFTER: 200, DEMO_EXIT_CODE: 0 },
      healthcheck: { disable: true },
    },
    api: {
      ...service(3),
      ports: [`${stackPort}:8080`],
      depends_on: { migrate: { condition: 'service_completed_successfully' } },
      // The health check exits 1 at once, because no server is listening.
      ...(quality === 'crashing' && { entrypoint: ['/demo', 'healthcheck'] }),
    },
    worker: {
      ...service(2, quality === 'late-crashing' ? { DEMO_EXIT_AFTER: lateCrashMs } : {}),
      depends_on: ['api'],
    },
  };
  return JSON.stringify({ name: 'shop', services });
}

export class Releases {
  /** How often each kind of command had each result. */
  readonly counts = new Map<string, number>();
  /** The exit codes that were not true, and the undos that did not arrive. */
  readonly faults: string[] = [];
  readonly #cluster: MachineCluster;
  readonly #random: SeededRandom;
  readonly #log: (line: string) => void;
  /** The release of each deployment and undo that succeeded, by its number. */
  readonly #succeeded = new Map<number, number>();
  #release = 0;

  constructor(cluster: MachineCluster, seed: number, log: (line: string) => void) {
    this.#cluster = cluster;
    this.#random = new SeededRandom(seed);
    this.#log = log;
  }

  async begin(): Promise<void> {
    await this.#cluster
      .machine(1)
      .sh(
        `docker service create -d --no-resolve-image --name solo --replicas 2 --update-monitor ${monitorSeconds}s --update-failure-action rollback enxame/demo:1`,
      );
    if (!(await this.#deploy('good'))) throw new Error('the first deployment failed');
  }

  async runUntil(untilMs: number): Promise<void> {
    while (performance.now() < untilMs) {
      const quality = this.#pick<Quality>(['good', 'good', 'crashing', 'late-crashing']);
      const action = this.#pick(['deploy', 'deploy', 'deploy', 'undo', 'update']);
      if (action === 'update') await this.#update(quality);
      else if (action === 'undo') await this.#undo();
      else if (!(await this.#deploy(quality))) await this.#recover();
      await sleep(this.#pick([1_000, 2_000, 3_000]));
    }
  }

  /** Resolves with false if the stack may be left half updated. */
  async #deploy(quality: Quality): Promise<boolean> {
    const release = ++this.#release;
    const before = [...this.#succeeded.values()].at(-1);
    const onFailure = this.#pick(['stop', 'rollback']);
    const watch = this.#pick(['', '', ' --detach && enxame stack status shop --watch']);
    const machine = this.#anyMachine();
    machine.write('/root/compose.yaml', composeFile(release, quality));
    const message = `release-${release}`;
    const command = `enxame deploy -f /root/compose.yaml --yes --resolve-image never --on-failure ${onFailure} -m ${message}${watch}`;
    const code = await this.#run(machine, command, quality);
    const history = await this.#history();
    const record = history.find((each) => each.message === message && each.kind === 'deploy');
    this.#compare(`${quality} deployment`, message, code, record);
    if (record === undefined) return true;
    if (record.state === 'succeeded') {
      if (quality !== 'good') this.#fault(`${message} is ${quality}, but succeeded`);
      await this.#arrived(record, release);
      return true;
    }
    const undo = history.find(({ causedBy }) => causedBy === record.number);
    if (undo !== undefined) this.#count(`automatic undo: ${undo.state}`);
    if (undo?.state !== 'succeeded') return false;
    await this.#arrived(undo, before!);
    return true;
  }

  /** A kill can interrupt an undo's request or fail one of its tasks, and then the user repeats it. */
  async #recover(): Promise<void> {
    const [number, release] = [...this.#succeeded].at(-1) ?? [];
    if (number === undefined) return;
    for (let tries = 0; tries < 5; tries++) if (await this.#undo(release)) return;
    this.#fault(`five undos did not bring back release ${release}`);
  }

  /** Without `expected`, any release that once succeeded is a valid target. */
  async #undo(expected?: number): Promise<boolean> {
    const message = `undo-${++this.#release}`;
    const code = await this.#run(this.#anyMachine(), `enxame stack undo shop --yes -m ${message}`);
    const record = (await this.#history()).find((each) => each.message === message);
    this.#compare('undo', message, code, record);
    if (record?.state !== 'succeeded') return false;
    const release = expected ?? this.#succeeded.get(record.restores!);
    if (release === undefined) this.#fault(`${message} returned to a deployment that had not succeeded`);
    else await this.#arrived(record, release);
    return true;
  }

  async #update(quality: Quality): Promise<void> {
    const release = ++this.#release;
    const exitAfterMs = { good: 0, crashing: 1, 'late-crashing': lateCrashMs }[quality];
    const command = `docker service update -d --no-resolve-image --env-add RELEASE=${release} --env-add DEMO_EXIT_AFTER=${exitAfterMs} solo && enxame rollout status --watch solo`;
    const code = await this.#run(this.#anyMachine(), command, quality);
    await this.#read(
      `state=$(docker service inspect --format '{{with .UpdateStatus}}{{.State}}{{end}}' solo) && ! echo "$state" | grep -E 'updating|started'`,
    );
    const isLive = (await this.#releasesOf('solo')).every((each) => each === release);
    this.#count(`${quality} update: ${isLive ? 'succeeded' : 'did not go live'}`);
    if ((code === 0) !== isLive || (code === 0 && quality !== 'good'))
      this.#fault(`the ${quality} update ${release} exited ${code}, and is ${isLive ? '' : 'not '}live`);
  }

  /**
   * A command that a kill interrupted before the cluster accepted it has no record, and must not exit 0. Nor may one
   * that succeeds beside an unchanged service that is failing.
   */
  #compare(kind: string, name: string, code: number, record: Deployment | undefined): void {
    const state = record?.notUp ? 'not up' : (record?.state ?? 'not accepted');
    this.#count(`${kind}: ${state}`);
    if ((code === 0) !== (state === 'succeeded')) this.#fault(`${name} exited ${code}, but is ${state}`);
  }

  async #arrived({ number }: Deployment, release: number): Promise<void> {
    this.#succeeded.set(number, release);
    for (const service of stackServices) {
      const found = await this.#releasesOf(service);
      if (found.some((each) => each !== release))
        this.#fault(
          `deployment ${number} of release ${release} succeeded, but ${service} has ${found.join()}`,
        );
    }
  }

  /** The release in the service's spec, and in each task that is meant to run. */
  async #releasesOf(service: string): Promise<number[]> {
    const variables = await this.#read(
      `docker service inspect --format '{{.Spec.TaskTemplate.ContainerSpec.Env}}' ${service} &&
      tasks=$(docker service ps -q --filter desired-state=running ${service}) &&
      docker inspect --type task --format '{{.Spec.ContainerSpec.Env}}' $tasks`,
    );
    return variables.split('\n').map((line) => Number(/RELEASE=(\d+)/.exec(line)?.[1]));
  }

  /** Waits until no deployment is running. */
  async #history(): Promise<Deployment[]> {
    for (const untilMs = performance.now() + commandMsMax; performance.now() < untilMs; await sleep(1_000)) {
      const { items } = JSON.parse(await this.#read('enxame stack history shop --json')) as {
        items: Deployment[];
      };
      if (items.every(({ state }) => state !== 'running')) return items;
    }
    throw new Error('a deployment did not end');
  }

  #read(script: string): Promise<string> {
    return this.#cluster.machine(1).until(script, commandMsMax);
  }

  async #run(machine: Machine, command: string, quality?: Quality): Promise<number> {
    this.#log(`${machine.name}: ${command}${quality ? ` (${quality})` : ''}`);
    const { code, stdout, stderr } = await machine.trySh(command, commandMsMax);
    const isExpected = (code === 0) === ((quality ?? 'good') === 'good');
    this.#log(`${machine.name}: exit code ${code}${isExpected ? '' : `\n${stdout}${stderr}`}`);
    return code;
  }

  #fault(text: string): void {
    this.faults.push(text);
    this.#log(`FAULT: ${text}`);
  }

  #count(result: string): void {
    this.counts.set(result, (this.counts.get(result) ?? 0) + 1);
  }

  #anyMachine(): Machine {
    return this.#cluster.machine(this.#pick([1, 2, 3]));
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random.fraction() * choices.length)]!;
  }
}
