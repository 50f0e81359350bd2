/** `enxame dev up`: starts a cluster of several nodes on this machine. */
import { spawn } from 'node:child_process';
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { LogLimiter } from '#libs/files';
import { holdsOtherData } from './cluster-data.js';
import {
  claimClusterIndex,
  type ClusterRecord,
  readClusterRecord,
  writeClusterRecord,
} from './cluster-index.js';
import { waitFor } from './engine-client.js';
import {
  checkClusterName,
  devNodesMax,
  layOutDevCluster,
  runRoot,
  stateRoot,
  stopCommandOf,
  takenFolders,
} from './layout.js';
import { findOwnNode, untilOwnNode } from './own-node.js';
import { dataPathPortIn, lockCluster, Supervisor } from './supervisor.js';
import { UserError } from '../user-error.js';
import { deployDemo } from '../demo.js';
import { printBareScreen, printScreen, readyMark } from '../screen.js';

export interface UpOptions {
  name: string;
  managers: number;
  workers: number;
  heartbeatMs: number;
  telemetry?: string;
  usernsRemap?: string;
  /** The nodes wait for `docker swarm init` and `join`. */
  bare?: boolean;
  demo: boolean;
  /** Print a login link. The link is an API token, so creating it opens the HTTPS port. */
  dashboard?: boolean;
  detach: boolean;
}

const detachedStartTimeoutMs = 900_000;
const managersMax = 7;
const defaultDataPathPort = 4789;

function checkUpOptions(options: UpOptions): void {
  if (process.getuid?.() !== 0) {
    throw new UserError(
      `starting a cluster needs root, to create namespaces, mounts and cgroups. Use: sudo npx enxame ${process.argv.slice(2).join(' ')}`,
    );
  }
  checkClusterName(options.name);
  if (takenFolders.includes(options.name) && readClusterRecord(options.name) === undefined) {
    throw new UserError(
      `--name "${options.name}" is reserved: the cluster would be stored in ${stateRoot}/${options.name}, which this machine's node uses. Choose another name`,
    );
  }
  if (readClusterRecord(options.name) === undefined && holdsOtherData(`${stateRoot}/${options.name}`)) {
    throw new UserError(
      `--name "${options.name}": the cluster would be stored in ${stateRoot}/${options.name}, which already holds other data. Choose another name`,
    );
  }
  if (options.managers < 1 || options.managers > managersMax || options.managers % 2 === 0) {
    throw new UserError(
      `--managers ${options.managers}: must be 1, 3, 5 or ${managersMax}; an even number of managers adds no fault tolerance`,
    );
  }
  if (options.workers < 0 || options.managers + options.workers > devNodesMax) {
    throw new UserError(
      `--workers ${options.workers}: must be between 0 and ${devNodesMax - options.managers}`,
    );
  }
  const conflict = overlayConflict(options);
  if (conflict !== undefined && findOwnNode() === 'member') throw new UserError(conflict);
}

/**
 * Says why the cluster cannot run on a member of a real cluster. A node drops VXLAN packets from other clusters, so a
 * local cluster on the default port would break the machine's overlay networks.
 */
function overlayConflict({ name, bare }: Pick<UpOptions, 'name' | 'bare'>): string | undefined {
  if (bare)
    return '--bare: this machine is a node of a cluster, and "docker swarm init" in the local cluster could take its VXLAN port. Leave out --bare, or use another machine';
  const record = readClusterRecord(name);
  return record && dataPathPortIn(layOutDevCluster(record, record.index)) === defaultDataPathPort
    ? `cluster "${name}" uses the default VXLAN port, which this machine's own node needs. Start a new local cluster with another --name`
    : undefined;
}

/**
 * Restarts the local cluster on other ports if a node is installed on this machine meanwhile. Rejects if that node
 * joins a cluster and needs the local cluster's VXLAN port.
 */
async function giveWay(supervisor: Supervisor, record: ClusterRecord): Promise<void> {
  if (!record.isBesideNode) {
    await untilOwnNode('standalone', 'member');
    console.log(`Restarting the local cluster. ${besideNode(supervisor)}`);
    const beside = { ...record, isBesideNode: true };
    writeClusterRecord(beside);
    await supervisor.restart(beside);
  }
  const conflict = overlayConflict(record);
  if (conflict === undefined) return;
  await untilOwnNode('member');
  throw new UserError(conflict);
}

const besideNode = ({ layout }: Supervisor): string =>
  `This machine has a node of its own, which keeps its ports. Reach the local cluster's gateway and published ports at ${layout.bridgeAddress}.`;

export async function up(options: UpOptions): Promise<void> {
  checkUpOptions(options);
  if (options.detach) return upDetached(options);
  const lock = await lockCluster(options.name);
  if (!lock) throw new UserError(alreadyRunning(options.name));
  // A detached supervisor writes to its own log file, so limit that file's size.
  if (process.env['ENXAME_DETACHED'] === '1') new LogLimiter(supervisorLog(options.name)).start();
  const record = prepareRecord(options);
  const supervisor = new Supervisor(record, lock);
  if (record.isBesideNode) console.log(besideNode(supervisor));
  const stopped = new Promise<void>((resolve) => {
    const end = (): void => {
      console.log('\nStopping ...');
      supervisor.stop().then(resolve, (error) => {
        console.error(`cannot stop the cluster: ${error instanceof Error ? error.message : error}`);
        process.exit(1);
      });
    };
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(name, end);
  });
  try {
    await supervisor.start();
    if (options.demo && !options.bare) await deployDemo(supervisor.layout.nodes[0]!.config.apiSocket);
    if (options.bare) printBareScreen(supervisor.layout);
    else await printScreen(supervisor.layout, options);
    await Promise.race([giveWay(supervisor, record), stopped]);
  } catch (error) {
    await supervisor.stop();
    throw error;
  }
  await stopped;
}

function supervisorLog(clusterName: string): string {
  return `${stateRoot}/${clusterName}/supervisor.log`;
}

function alreadyRunning(name: string): string {
  const pidFile = `${runRoot}/${name}/supervisor.pid`;
  const pid = existsSync(pidFile) ? ` (process ${readFileSync(pidFile, 'utf8').trim()})` : '';
  return `cluster "${name}" is already running${pid}. Stop it with: ${stopCommandOf(name)}`;
}

/** Stores the cluster's record. Refuses to resize an existing cluster, because its state on disk belongs to its nodes. */
function prepareRecord(options: UpOptions): ClusterRecord {
  const before = readClusterRecord(options.name);
  const sameSize = before?.managers === options.managers && before.workers === options.workers;
  if (before && (!sameSize || (before.bare ?? false) !== (options.bare ?? false))) {
    throw new UserError(
      `cluster "${options.name}" was created with ${before.managers} managers and ${before.workers} workers${before.bare ? ' (--bare)' : ''}; use the same options, or delete the cluster first: npx enxame dev down --purge --name ${options.name}`,
    );
  }
  const isBesideNode = findOwnNode() !== 'none';
  const record: ClusterRecord = {
    name: options.name,
    index: claimClusterIndex(options.name),
    ...(isBesideNode ? { isBesideNode } : {}),
    managers: options.managers,
    workers: options.workers,
    heartbeatPeriodMs: options.heartbeatMs,
    ...(options.bare ? { bare: true } : {}),
    ...(options.telemetry ? { telemetryUrl: options.telemetry } : {}),
    ...(options.usernsRemap ? { usernsRemap: options.usernsRemap } : {}),
  };
  writeClusterRecord(record);
  return record;
}

/** Runs the same command in the background, and relays its output until the start screen has been printed. */
async function upDetached(options: UpOptions): Promise<void> {
  const probe = await lockCluster(options.name);
  if (!probe) throw new UserError(alreadyRunning(options.name));
  await probe.release();
  mkdirSync(`${stateRoot}/${options.name}`, { recursive: true });
  const logFile = supervisorLog(options.name);
  writeFileSync(logFile, '');
  // Only root may read the log, because the start screen in it contains an admin login link.
  chmodSync(logFile, 0o600);
  const log = openSync(logFile, 'a');
  const [, main = '', ...given] = process.argv;
  const args = given.filter((arg) => arg !== '--detach' && arg !== '-d');
  const child = spawn(process.execPath, [main, ...args], {
    detached: true,
    stdio: ['ignore', log, log],
    env: { ...process.env, ENXAME_DETACHED: '1' },
  });
  closeSync(log);
  let ended: number | null | undefined;
  child.on('exit', (code) => {
    ended = code;
  });
  let shown = 0;
  await waitFor(`cluster "${options.name}" to start (log: ${logFile})`, detachedStartTimeoutMs, async () => {
    const size = statSync(logFile).size;
    if (size > shown) {
      process.stdout.write(readFileSync(logFile, 'utf8').slice(shown));
      shown = size;
    }
    if (ended !== undefined) process.exit(ended ?? 1);
    return readFileSync(logFile, 'utf8').includes(readyMark) ? true : undefined;
  });
  child.unref();
}
