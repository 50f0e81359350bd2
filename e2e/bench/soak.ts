/**
 * `npm run bench -- soak`: three managers on test machines go through random updates, scaling, drains and kills while
 * a stack is deployed and undone, and an external client requests two published ports on each. Reports failed requests,
 * untrue exit codes, alerts, leaked routes, whether all services converged, and the growth in resource use.
 * ENXAME_SOAK_SEED (default 1) picks the actions, and ENXAME_SOAK_SECONDS (default 900) sets the duration.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { SeededRandom } from '#libs/sim';
import { HttpReceiver } from '../harness/alert-receivers.js';
import { demoImages } from '../harness/cluster.js';
import { MachineCluster } from '../machines/cluster.js';
import { clientAddress } from '../machines/network-segment.js';
import { releasedNames, Releases, stackPort } from './soak-releases.js';

const port = 8090;
const machines = [1, 2, 3];
const sideServices = [0, 1, 2, 3];
const settleMs = 180_000;
/** A node keeps the route to a task that crashed for 15 minutes. */
const routeLingerMs = 16 * 60_000;
/** The random kills may hit one manager often enough for this alert. */
const killedManager = /^The manager on \S+ keeps crashing/;
const create = 'docker service create -d --no-resolve-image';
const update = 'docker service update -d --no-resolve-image';

const pidOf = {
  agent: '$(systemctl show -p MainPID --value enxame)',
  manager: `$(ps -eo pid=,args= | awk '/[m]anager\\.js|[e]nxame-manager/ {print $1; exit}')`,
  launcher: `$(ps -eo pid=,comm= | awk '$2 == "enxame-launcher" {print $1; exit}')`,
};

const measures = {
  'agent MB': `awk '/VmRSS/ {print int($2 / 1024)}' /proc/${pidOf.agent}/status`,
  'manager MB': `awk '/VmRSS/ {print int($2 / 1024)}' /proc/${pidOf.manager}/status`,
  'agent files': `ls /proc/${pidOf.agent}/fd | wc -l`,
  'manager files': `ls /proc/${pidOf.manager}/fd | wc -l`,
  'state KB': 'du -sxk /var/lib/enxame | cut -f1',
  containers: 'docker ps -q | wc -l',
  links: 'ip -o link | wc -l',
  routes: 'ip route show table all | wc -l',
  'nft lines': 'nft list ruleset | wc -l',
  mounts: 'wc -l < /proc/1/mountinfo',
  cgroups: 'find /sys/fs/cgroup/ -type d -path "*enxame*" | wc -l',
};

const isConverged = `docker service ls --format '{{.Replicas}}' | awk -F/ '!/completed/ && $1 != $2 + 0 {bad = 1} END {exit bad || !NR}' &&
  ! docker service inspect --format '{{with .UpdateStatus}}{{.State}}{{end}}' $(docker service ls -q) | grep -qE 'updating|started'`;

/** An endless sequence of shell commands that depends on the seed alone. */
function* actionsOf(seed: number): Generator<{ machine: number; command: string; pauseMs: number }, never> {
  const random = new SeededRandom(seed);
  const below = (count: number): number => Math.floor(random.fraction() * count);
  const existing = new Set<number>();
  let drained: string | undefined;
  const updateWeb = (): string =>
    `${update} --image enxame/demo:${below(2) + 1} --env-add TURN=${below(1e6)} web`;
  const scaleWeb = (): string => `docker service scale -d web=${below(5) + 2}`;
  const toggleSide = (): string => {
    const side = below(sideServices.length);
    if (existing.delete(side))
      return `docker service rm side-${side} && sleep 2 && docker network rm side-${side}`;
    existing.add(side);
    const options = `--replicas ${below(3) + 1} --network side-${side} -p ${9100 + side}:8080 --mount type=volume,dst=/data`;
    return `docker network create -d overlay side-${side}; ${create} --name side-${side} ${options} enxame/demo:1`;
  };
  const toggleDrain = (): string => {
    const node = drained ?? `machine-${below(3) + 1}`;
    drained = drained === undefined ? node : undefined;
    return `docker node update --availability ${drained === undefined ? 'active' : 'drain'} ${node}`;
  };
  const kill = (): string => `pid=${Object.values(pidOf)[below(3)]}; [ "\${pid:-0}" -gt 1 ] && kill -9 $pid`;
  const weighted = [
    updateWeb,
    updateWeb,
    scaleWeb,
    scaleWeb,
    toggleSide,
    toggleSide,
    toggleSide,
    toggleDrain,
    kill,
    kill,
  ];
  for (;;)
    yield {
      command: weighted[below(weighted.length)]!(),
      machine: below(3) + 1,
      pauseMs: (below(4) + 1) * 1000,
    };
}

async function measure(cluster: MachineCluster): Promise<Record<string, string>> {
  const figures: Record<string, string> = {};
  for (const [name, command] of Object.entries(measures)) {
    const values = await Promise.all(machines.map((number) => cluster.machine(number).sh(command)));
    figures[name] = values.map((value) => value.trim()).join(' ');
  }
  return figures;
}

function log(line: string): void {
  console.log(`${new Date().toISOString().slice(11, 19)} ${line}`);
}

async function routesOf(cluster: MachineCluster): Promise<string[]> {
  const tables = await Promise.all(
    machines.map((number) => cluster.machine(number).sh('ip route show table all')),
  );
  return tables.flatMap((table, index) => table.split('\n').map((route) => `machine-${index + 1}: ${route}`));
}

/** Waits until the machines have no routes but `known`. Resolves with those that stay. */
async function leakedRoutes(cluster: MachineCluster, known: readonly string[]): Promise<string[]> {
  const startMs = performance.now();
  for (;;) {
    const extra = (await routesOf(cluster)).filter((route) => !known.includes(route));
    const waitedMs = performance.now() - startMs;
    if (extra.length === 0 || waitedMs > routeLingerMs) {
      console.log(`${extra.length} routes are left ${Math.round(waitedMs / 1000)} s after the last task`);
      return extra;
    }
    log(`waiting for ${extra.length} routes to go, such as ${extra[0]}`);
    await sleep(30_000);
  }
}

async function soak(
  cluster: MachineCluster,
  receiver: HttpReceiver,
  seed: number,
  seconds: number,
): Promise<void> {
  const first = cluster.machine(1);
  for (const version of [1, 2])
    await cluster.load(readFileSync(join(demoImages, `enxame-demo-${version}.tar`)));
  await first.sh(`${create} --name web --replicas 3 -p ${port}:8080 enxame/demo:1`);
  await first.until(isConverged, settleMs);
  await first.sh(`enxame alert add soak --webhook ${receiver.url}`);
  await sleep(10_000);
  const before = await measure(cluster);
  const knownRoutes = await routesOf(cluster);
  const releases = new Releases(cluster, seed, log);
  await releases.begin();

  const addresses = machines.map((number) => cluster.machine(number).address);
  const client = cluster.segment.askAll(`http://{${addresses.join()}}:{${port},${stackPort}}/`, (line) =>
    log(`FAILED REQUEST: ${line}`),
  );
  const counts = { actions: 0, kills: 0, refused: 0 };
  const untilMs = performance.now() + seconds * 1000;
  const releasing = releases.runUntil(untilMs).catch((error: unknown) => {
    releases.faults.push(`the releases stopped: ${String(error)}`);
  });
  for (const { machine, command, pauseMs } of actionsOf(seed)) {
    if (performance.now() > untilMs) break;
    log(`machine-${machine}: ${command}`);
    const { code } = await cluster.machine(machine).trySh(command, 60_000);
    counts.actions++;
    if (command.includes('kill -9')) counts.kills++;
    if (code !== 0) counts.refused++;
    await sleep(pauseMs);
  }
  await releasing;
  const settled = first
    .until('docker node ls -q | xargs -rn1 docker node update --availability active', settleMs)
    .then(() => first.until(isConverged, settleMs));
  const outcome = await settled.then(
    () => 'converged',
    (error: unknown) => `NOT converged: ${String(error)}`,
  );
  const { sent, failures } = await client.stop();

  const sides = sideServices.map((side) => `side-${side}`).join(' ');
  await first.trySh(
    `docker service rm solo ${sides}; docker stack rm shop; docker service scale -d web=3; sleep 15; docker network rm ${sides}`,
  );
  await sleep(30_000);
  const after = await measure(cluster);
  // The absence of alerts is meaningful only if alerts from every manager can arrive, so send a test from each.
  for (const number of machines) await cluster.machine(number).sh('enxame alert test soak');
  const notices = receiver.notices().filter(({ type }) => type !== 'test');
  const alerts = notices.filter(
    ({ message }) => !releasedNames.test(message) && !killedManager.test(message),
  );
  console.log(
    `${counts.actions} actions, ${counts.kills} of them kills, ${counts.refused} refused; ${outcome}`,
  );
  console.log(`${failures.length} of ${sent} requests failed`);
  for (const [result, count] of [...releases.counts].sort()) console.log(`  ${count} × ${result}`);
  console.log([`${releases.faults.length} untrue results`, ...releases.faults].join('\n  '));
  console.log(
    `${alerts.length} alerts, besides ${notices.length - alerts.length} about releases or killed managers and ${receiver.notices().length - notices.length} test messages`,
  );
  for (const { type, message, details } of alerts)
    console.log(`  ${type}: ${[message, ...details].join(' ')}`);
  if (alerts.length > 0) console.log(await first.sh('enxame events --problems'));
  console.table(
    Object.fromEntries(
      Object.keys(measures).map((name) => [name, { before: before[name], after: after[name] }]),
    ),
  );
  await first.sh('docker service scale -d web=0');
  const leaked = await leakedRoutes(cluster, knownRoutes);
  for (const route of leaked) console.log(`  ${route}`);
  const faults = [failures, releases.faults, alerts, leaked];
  if (faults.some(({ length }) => length > 0) || outcome !== 'converged') process.exitCode = 1;
}

export async function benchSoak(isQuick: boolean): Promise<void> {
  const seed = Number(process.env.ENXAME_SOAK_SEED ?? 1);
  const seconds = Number(process.env.ENXAME_SOAK_SECONDS ?? (isQuick ? 120 : 900));
  if (!Number.isInteger(seed) || !(seconds > 0))
    throw new Error('ENXAME_SOAK_SEED and ENXAME_SOAK_SECONDS must be numbers');
  console.log(`Soak with seed ${seed} for ${seconds} s`);
  const cluster = MachineCluster.ofThisRun('soak');
  try {
    await cluster.boot(machines.length);
    await cluster.form();
    const receiver = await HttpReceiver.start(clientAddress, cluster.segment.client);
    await soak(cluster, receiver, seed, seconds).finally(() => receiver.close());
  } finally {
    await cluster.end();
  }
}
