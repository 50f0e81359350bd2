/** `enxame installed`: the last step of an installation. Waits for the node, says how to use it, and tests it. */
import { spawnSync } from 'node:child_process';
import { machineNode, productName, productVersion, usualSocket } from '#libs/configuration';
import { managerLoops } from '#libs/model';
import { socketClient } from '../api.js';
import { readEngine, waitFor } from '../dev/engine-client.js';
import { readContext, writeContext } from '../endpoint/docker-contexts.js';
import { UserError } from '../user-error.js';
import { selfTestLines, testNode } from './self-test.js';

/** Long enough for an emulated or overloaded machine. A node that crashes is noticed sooner. */
const startTimeoutMs = 300_000;
const managerWaitMs = 60_000;
const restartsMax = 3;

interface Info {
  Swarm: { LocalNodeState: string; ControlAvailable: boolean };
}

export async function finishInstallation({ selfTest }: { selfTest: boolean }): Promise<void> {
  const { config } = machineNode();
  const { Swarm } = await waitForNode(config.apiSocket);
  // A locked node does not fail the installation, because a retry would restart the node and lock it again.
  if (await isLocked(config.apiSocket))
    return console.error(
      `enxame: ${config.nodeName} has ${productName} ${productVersion}, but autolock has locked it, so it is out of its cluster. Before you upgrade another manager, run here: docker swarm unlock`,
    );
  console.log(`${productName} ${productVersion} is running on ${config.nodeName} (${config.address}).`);
  console.log(await dockerHint(config.apiSocket));
  if (!selfTest) return;
  // Skip the self-test when a cluster member is upgraded: it has no network for new containers until it has rejoined.
  if (Swarm.LocalNodeState !== 'inactive') return;
  const report = await testNode({ host: `unix://${config.apiSocket}` }, config.nodeName);
  console.log(selfTestLines(report).join('\n'));
  if (report.findings.length > 0)
    throw new UserError('the self-test failed. Fix the problems above, then test again with: enxame check');
}

async function waitForNode(socket: string): Promise<Info> {
  const failure = (what: string): UserError =>
    new UserError(
      [
        `${productName} is installed, but ${what}.`,
        ...lastMessages(),
        'See its log with: journalctl -u enxame',
      ].join('\n'),
    );
  let checkedAtMs = performance.now();
  const probe = async (): Promise<Info> => {
    if (performance.now() - checkedAtMs > 2_000) {
      checkedAtMs = performance.now();
      if (hasServiceFailed()) throw failure('its systemd service failed to start');
    }
    return readEngine<Info>(socket, '/info');
  };
  return waitFor('the node', startTimeoutMs, probe).catch((error: unknown) => {
    throw error instanceof UserError
      ? error
      : failure(`it did not respond within ${startTimeoutMs / 1000} s`);
  });
}

/** Waits for the manager, because the agent answers earlier, and only the manager finds out that it is locked. */
function isLocked(socket: string): Promise<boolean> {
  return waitFor('the manager', managerWaitMs, async () => {
    const { LocalNodeState, ControlAvailable } = (await readEngine<Info>(socket, '/info')).Swarm;
    if (LocalNodeState === 'pending') return undefined;
    if (ControlAvailable) await readEngine(socket, managerLoops);
    return LocalNodeState === 'locked';
  }).catch(() => false);
}

/** Returns the node's latest error. If it has logged none, as when the program could not even load, returns its last lines. */
function lastMessages(): string[] {
  const read = (...filter: string[]): string[] => {
    const words = ['--quiet', '--unit=enxame.service', '--identifier=enxame', '--output=cat', '--lines=50'];
    const lines = (spawnSync('journalctl', [...words, ...filter], { encoding: 'utf8' }).stdout ?? '').split(
      '\n',
    );
    return lines.filter((line) => !/^\s*(at |$)/.test(line)).map((line) => `  ${line}`);
  };
  const errors = read('--priority=err', '--since=-1min');
  return errors.length > 0 ? errors.slice(-1) : [...new Set(read().slice(-5))];
}

function hasServiceFailed(): boolean {
  const show = ['show', '--property=ActiveState,NRestarts', 'enxame.service'];
  const state = spawnSync('systemctl', show, { encoding: 'utf8' }).stdout ?? '';
  const restarts = Number(/^NRestarts=(\d+)/m.exec(state)?.[1] ?? 0);
  return restarts >= restartsMax || /^ActiveState=(failed|inactive)/m.test(state);
}

/**
 * Returns a hint on how to reach the node with the docker command. Creates a Docker context if the default socket is
 * not the node's.
 */
export async function dockerHint(socket: string): Promise<string> {
  if (await isEnxameAt(usualSocket)) {
    const user = process.env.SUDO_USER;
    const ready = 'The docker command is ready to use.';
    if (!user || user === 'root' || isInDockerGroup(user)) return ready;
    return `${ready} To use it without sudo, run "sudo usermod -aG docker ${user}" and log in again.`;
  }
  const host = `unix://${socket}`;
  const notOurs = `On this machine, Enxame does not listen on ${usualSocket}.`;
  const present = readContext('enxame');
  if (present !== undefined && present.host !== host)
    return `${notOurs} To reach Enxame, use: export DOCKER_HOST=${host}`;
  if (present === undefined) writeContext({ name: 'enxame', host, description: 'Enxame on this machine' });
  return `${notOurs} To reach Enxame, use: docker --context enxame ...`;
}

function isEnxameAt(socket: string): Promise<boolean> {
  return socketClient(socket, 30_000)
    .json<{ Platform?: { Name: string } }>('GET', '/version')
    .then(
      ({ Platform }) => Platform?.Name.startsWith(productName) === true,
      () => false,
    );
}

function isInDockerGroup(user: string): boolean {
  const groups = spawnSync('id', ['-nG', '--', user], { encoding: 'utf8' }).stdout ?? '';
  return groups.split(/\s/).includes('docker');
}
