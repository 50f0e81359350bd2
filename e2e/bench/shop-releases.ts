/** Part of `npm run bench -- rollout`: releases of the tutorial's shop with and without visitors, and their undo. */
import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parse } from 'yaml';
import { enxameMain, eventually, run, type TestCluster } from '../harness/cluster.js';
import { copyExample, importExampleImages } from '../harness/example-images.js';
import { ProjectDirectory } from '../harness/project-directory.js';
import { printTable, spread, summarize, type Row } from './figures.js';
import { traefikLabels, words, type Engine } from './gateway/swarm-with-traefik.js';

const stack = 'tutorial';
const host = 'shop.localhost';
const monitorMs = 5_000;
const visitPauseMs = 50;
const aimSeconds = { verdict: 2, undo: 3 };
const cases = [
  { title: 'without visitors', hasVisitors: false },
  { title: 'with visitors', hasVisitors: true },
];

/** Medians in seconds, for one of `cases`. */
interface ShopFigures {
  command: number;
  /** From the end of the last task's monitor time to the end of the command. */
  verdict: number;
}

interface ContainerState {
  StartedAt: string;
  Health?: { Log: { End: string; ExitCode: number }[] };
}

interface ComposeService {
  image?: string;
  deploy?: object;
}

/** A release changes a variable of the app, so that no build is timed. It updates the same services as a new image. */
export class ShopReleases {
  readonly #cluster: TestCluster;
  readonly #turns: number;
  readonly #project: ProjectDirectory;
  #release = 0;

  constructor(cluster: TestCluster, turns: number) {
    this.#cluster = cluster;
    this.#turns = turns;
    this.#project = new ProjectDirectory(cluster.dockerEnvironment());
  }

  async onEnxame(enxame: Engine): Promise<ShopFigures[]> {
    const project = this.#project;
    copyExample(project.path);
    project.edit('app/server.js', "'Welcome to the shop'", 'process.env.GREETING');
    project.edit('compose.yaml', 'PGHOST: db', 'PGHOST: db\n    GREETING: $GREETING');
    await importExampleImages(this.#cluster);
    const deploy = (greeting: string): Promise<string> => {
      project.write({ '.env': `DB_PASSWORD=correct-horse\nGREETING=${greeting}\n` });
      return project.deploy('-p', stack, '--yes');
    };
    await deploy('first');
    const figures = await this.#measureReleases('Enxame', enxame, deploy);
    await this.#measureUndos(enxame, deploy);
    const images = [`${stack}_web`, 'postgres:17-alpine', 'nginx:1.28-alpine'];
    await enxame.docker(['save', '--output', join(project.path, 'images.tar'), ...images]);
    await enxame.docker(['stack', 'rm', stack]);
    return figures;
  }

  /** Runs the images of `onEnxame`, on Traefik's `network`. Prints both sides. */
  async compare(ours: ShopFigures[], name: string, swarm: Engine, network: string): Promise<void> {
    const project = this.#project;
    await swarm.docker(['load', '--quiet', '--input', join(project.path, 'images.tar')]);
    // Without virtual IPs, nginx must look its back end up again.
    const lookUp = 'resolver 127.0.0.11 valid=1s; set $web http://web:8000; proxy_pass $web;';
    project.edit('nginx.conf', 'proxy_pass http://web:8000;', lookUp);
    const deploy = (greeting: string, isDetached = false): Promise<string> => {
      project.write({ password: 'correct-horse', 'stack.json': this.#stackFile(greeting, network) });
      const command = words(`stack deploy --detach=${isDetached} --resolve-image never --compose-file`);
      return swarm.docker([...command, join(project.path, 'stack.json'), stack]);
    };
    // Swarm knows no order, so the first start has crashes.
    await deploy('first', true);
    await eventually('the shop', 180_000, async () => (await greetingAt(swarm)) === 'first');
    await deploy('second');
    const theirs = await this.#measureReleases(name, swarm, deploy);
    await swarm.docker(['stack', 'rm', stack]);
    const rows = cases.map(
      ({ title }, at): Row => ({
        figure: title,
        unit: 's',
        ours: ours[at]!.command,
        peer: name,
        theirs: theirs[at]!.command,
        aim: `a verdict within ${aimSeconds.verdict} s of the last monitor time`,
        met: ours[at]!.verdict <= aimSeconds.verdict,
      }),
    );
    printTable(`A release of the tutorial's shop (median of ${this.#turns})`, rows);
  }

  remove(): void {
    this.#project.remove();
  }

  /** The Compose file without what `docker stack deploy` refuses, and without virtual IPs, which need IPVS. */
  #stackFile(greeting: string, network: string): string {
    const file = readFileSync(join(this.#project.path, 'compose.yaml'), 'utf8');
    const compose = parse(file.replace('$GREETING', greeting), { merge: true }) as {
      services: Record<string, ComposeService>;
    };
    const settings: Record<string, object> = {
      nginx: { labels: traefikLabels(host, 80).filter((word) => word !== '--label') },
      migrate: { mode: 'replicated-job', restart_policy: { condition: 'on-failure' } },
    };
    const services = Object.entries(compose.services).map(([name, service]) => [
      name,
      {
        ...service,
        build: undefined,
        depends_on: undefined,
        image: service.image ?? `${stack}_web`,
        deploy: { ...service.deploy, endpoint_mode: 'dnsrr', ...settings[name] },
      },
    ]);
    return JSON.stringify({
      services: Object.fromEntries(services),
      networks: { default: { external: true, name: network } },
      volumes: { db: {} },
      secrets: { db_password: { file: './password' } },
    });
  }

  async #measureReleases(
    name: string,
    engine: Engine,
    deploy: (greeting: string) => Promise<unknown>,
  ): Promise<ShopFigures[]> {
    const figures: ShopFigures[] = [];
    for (const { title, hasVisitors } of cases) {
      const samples = { command: [] as number[], verdict: [] as number[] };
      const visits: Visit[] = [];
      for (let turn = 0; turn < this.#turns; turn++) {
        const startMs = Date.now();
        const ended = deploy(`release-${++this.#release}`).then(() => Date.now());
        if (hasVisitors) visits.push(...(await visitUntil(ended, engine)));
        const endMs = await ended;
        const lastReadyMs = Math.max(...(await readyTimes(engine, `${stack}_`, startMs)));
        samples.command.push((endMs - startMs) / 1000);
        samples.verdict.push((endMs - lastReadyMs - monitorMs) / 1000);
      }
      const [command, verdict] = [summarize(samples.command), summarize(samples.verdict)];
      const failed = visits.filter(({ greeting }) => greeting === undefined).length;
      console.log(
        `${name}, the shop ${title}: ${spread(command)} s, ${failed} of ${visits.length} requests failed`,
      );
      console.log(`  from the last monitor time to the verdict: ${spread(verdict)} s`);
      figures.push({ command: command.median, verdict: verdict.median });
    }
    return figures;
  }

  async #measureUndos(enxame: Engine, deploy: (greeting: string) => Promise<unknown>): Promise<void> {
    const env = this.#cluster.dockerEnvironment();
    const old = `release-${this.#release}`;
    const samples: number[] = [];
    for (let turn = 0; turn < this.#turns; turn++) {
      await deploy(`release-${++this.#release}`);
      const startMs = Date.now();
      const undo = run(process.execPath, [enxameMain, ...words(`stack undo ${stack} --yes`)], { env });
      const served = (await visitUntil(undo, enxame)).find(({ greeting }) => greeting === old);
      const { code, stdout, stderr } = await undo;
      if (code !== 0 || served === undefined) throw new Error(`the undo failed: ${stdout}${stderr}`);
      const healthyMs = Math.min(...(await readyTimes(enxame, `${stack}_web`, startMs)));
      samples.push((served.atMs - healthyMs) / 1000);
    }
    const summary = summarize(samples);
    const verdict = `aim: ${aimSeconds.undo} s${summary.median <= aimSeconds.undo ? '' : ', not met'}`;
    console.log(`An undo serves the old shop after its health check: ${spread(summary)} s (${verdict})`);
  }
}

/** When each running container that has started since `sinceMs` first passed its health check, or else started. */
async function readyTimes({ docker }: Engine, name: string, sinceMs: number): Promise<number[]> {
  const ids = words(await docker(['ps', '--quiet', '--filter', `name=${name}`]));
  const states = await docker(['inspect', '--format', '{{json .State}}', ...ids]);
  return states
    .split('\n')
    .map((line) => JSON.parse(line) as ContainerState)
    .filter(({ StartedAt }) => Date.parse(StartedAt) > sinceMs)
    .map(({ StartedAt, Health }) => Health?.Log.find(({ ExitCode }) => ExitCode === 0)?.End ?? StartedAt)
    .map((time) => Date.parse(time));
}

interface Visit {
  atMs: number;
  greeting: string | undefined;
}

async function visitUntil(ended: Promise<unknown>, engine: Engine): Promise<Visit[]> {
  const visits: Visit[] = [];
  const over = Promise.allSettled([ended]);
  do visits.push({ greeting: await greetingAt(engine), atMs: Date.now() });
  while ((await Promise.race([over, sleep(visitPauseMs)])) === undefined);
  return visits;
}

/** Undefined if the request fails. */
function greetingAt({ addresses }: Engine): Promise<string | undefined> {
  return new Promise((resolve) => {
    const options = { host: addresses[0], servername: host, headers: { host }, rejectUnauthorized: false };
    get({ ...options, signal: AbortSignal.timeout(5_000) }, (response) =>
      json(response).then(
        (body) => resolve((body as { greeting?: string }).greeting),
        () => resolve(undefined),
      ),
    ).on('error', () => resolve(undefined));
  });
}
