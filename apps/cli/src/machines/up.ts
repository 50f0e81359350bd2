/** `enxame up HOST...`: joins these machines into one cluster. Running it again does only what is missing. */
import type { DockerNode, VolumeHomeList } from '#libs/api-client';
import type { TrafficEncryption } from '#libs/model';
import { aligned, warningLine } from '../output.js';
import { checkContextName, readContext } from '../endpoint/docker-contexts.js';
import { managersIn } from '../endpoint/managers-of-context.js';
import { counted } from '../status/screen.js';
import { UserError } from '../user-error.js';
import { provideContext } from './docker-context.js';
import {
  clusterEndpoint,
  inspectAll,
  managerAt,
  OnlyManagerDown,
  requireOnlyManagerUp,
} from './find-cluster.js';
import { isManager, planGrowth } from './growth-plan.js';
import type { MachineFacts } from './machine-facts.js';
import { callNode, hostNameOf, machineAt, userPrefixOf, type Machine } from './machine.js';
import { reinstallOnlyManager } from './only-manager.js';
import { packageFinder, targetOf, versionOfPackage } from './package-file.js';
import { volumesLostBy } from './removal-plan.js';
import { confirm, refusal, runStep } from './run-steps.js';
import type { Step } from './step.js';
import { waitForNode } from './wait-for-node.js';

export interface UpOptions {
  name: string;
  package?: string;
  encryption?: TrafficEncryption;
  yes: boolean;
}

const readyWaitMs = 180_000;

export async function growCluster(hosts: string[], options: UpOptions): Promise<void> {
  checkContextName(options.name);
  const packageFor = packageFinder(options.package);
  const { machines, known } = await survey(hosts, options.name).catch(async (error: unknown) => {
    if (!(error instanceof OnlyManagerDown)) throw error;
    // `enxame up` installs Enxame only on the named machines that lack it.
    if (error.machine.version !== undefined || !hosts.includes(error.machine.host)) throw error;
    await reinstallOnlyManager(error, targetOf(options), options);
    return survey(hosts, options.name);
  });
  const { problems, steps } = planGrowth({
    machines,
    known,
    version: versionOfPackage(options.package),
    packageFor,
    encryption: options.encryption,
  });
  console.log(`${machineTable(machines).join('\n')}\n`);
  if (problems.length > 0) throw refusal(problems);
  const lost = await lostVolumes(machines, steps, machines.find(isManager) ?? known);
  for (const warning of lost) console.error(`Warning: ${warning}`);
  if (steps.length > 0) await confirm(steps, options);
  else console.log('Nothing to do.');
  const started = steps.find((step) => step.do === 'begin')?.host;
  const manager = machineAt(machines.find(isManager)?.host ?? known?.host ?? started ?? hosts[0]!);
  await prepareAll(steps, manager);
  for (const step of steps.filter((one) => !isPreparation(one))) await runStep(step, manager);
  const nodes = await waitUntilReady(manager);
  const logins = managerLogins(nodes, [...machines, ...(known ? [known] : [])], manager.host, options.name);
  const { commands, warnings } = await provideContext(options.name, logins);
  const problemsFound = await testCluster(manager);
  console.log(`\nCluster "${options.name}" is up: ${summaryOf(nodes)}.`);
  for (const command of [...commands, 'docker stack deploy -c compose.yml shop']) console.log(`  ${command}`);
  for (const warning of [...warnings, ...lost]) console.log(`\n${warningLine(warning)}`);
  if (problemsFound)
    throw new UserError(
      'the cluster was set up, but failed the checks above. After fixing the problems, run: enxame check',
    );
}

async function lostVolumes(
  machines: readonly MachineFacts[],
  steps: readonly Step[],
  manager: MachineFacts | undefined,
): Promise<string[]> {
  const rebuilt = machines.filter(({ name }) =>
    steps.some((step) => step.do === 'forget' && step.name === name),
  );
  if (manager === undefined || rebuilt.length === 0) return [];
  // Ignore a failure, because the answer is only needed for a warning.
  const { homes = [] } = await callNode<Partial<VolumeHomeList>>(
    machineAt(manager.host),
    'GET',
    '/enxame/v1/volume-homes',
  ).catch(() => ({ homes: undefined }));
  return rebuilt.flatMap((machine) => volumesLostBy(machine, homes));
}

/** `known` is the context's manager, if none of the machines is a manager. */
async function survey(
  hosts: string[],
  context: string,
): Promise<{ machines: MachineFacts[]; known: MachineFacts | undefined }> {
  const machines = await inspectAll(hosts);
  requireOnlyManagerUp(machines);
  return {
    machines,
    known: machines.some(isManager) ? undefined : await managerAt(clusterEndpoint(context)),
  };
}

function machineTable(machines: readonly MachineFacts[]): string[] {
  const rows = machines.map((machine) => [
    machine.name,
    machine.host,
    `${machine.system.replace(/ GNU\/Linux| \(.*\)/g, '') || 'unknown'}, ${machine.architecture}`,
    `${/^\d+\.\d+/.exec(machine.kernel)?.[0] ?? machine.kernel}, cgroups ${machine.cgroups}`,
    machine.firewall?.kind ?? machine.manualFirewall?.kind ?? 'none',
    machine.version ?? 'not installed',
  ]);
  return aligned([['MACHINE', 'LOGIN', 'SYSTEM', 'KERNEL', 'FIREWALL', 'ENXAME'], ...rows]);
}

const isPreparation = (step: Step): boolean => ['install', 'open-ports', 'add-user'].includes(step.do);

/** Prepares all machines in parallel, and runs each machine's steps in order. */
async function prepareAll(steps: readonly Step[], manager: Machine): Promise<void> {
  const preparations = steps.filter(isPreparation);
  const names = new Set(preparations.map(({ name }) => name));
  const results = await Promise.allSettled(
    [...names].map(async (name) => {
      for (const step of preparations.filter((one) => one.name === name)) await runStep(step, manager);
    }),
  );
  const failed = results.find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
}

function waitUntilReady(manager: Machine): Promise<DockerNode[]> {
  return waitForNode('all nodes to be ready', readyWaitMs, async () => {
    const all = await callNode<DockerNode[]>(manager, 'GET', '/nodes');
    const late = all.filter(({ Status }) => Status.State !== 'ready');
    if (late.length === 0) return all;
    throw new Error(late.map((node) => `${node.Description.Hostname} is ${node.Status.State}`).join(', '));
  }).catch((error: Error) => {
    throw new UserError(
      `${error.message}\nSee "enxame status", or remove a dead machine with "enxame machine rm".`,
    );
  });
}

/**
 * Returns the ssh logins of all managers for the Docker context, starting with `first`. A manager that the user did not
 * name keeps its login from the context. If it has none there, it is assumed to accept the same user at its cluster
 * address.
 */
function managerLogins(nodes: DockerNode[], named: MachineFacts[], first: string, context: string): string[] {
  const listed = managersIn(readContext(context)?.description ?? '') ?? [];
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus !== undefined);
  const logins = managers.map(
    ({ Description, Status }) =>
      named.find(({ name }) => name === Description.Hostname)?.host ??
      listed.find((login) => [Description.Hostname, Status.Addr].includes(hostNameOf(login))) ??
      `${userPrefixOf(first)}${Status.Addr}`,
  );
  return [first, ...logins];
}

function summaryOf(nodes: readonly DockerNode[]): string {
  const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus !== undefined).length;
  const spare = Math.ceil(managers / 2) - 1;
  const tolerance = spare === 0 ? '' : `; it tolerates the loss of ${counted(spare, 'manager')}`;
  return `${counted(nodes.length, 'machine')}, ${counted(managers, 'manager')}${tolerance}`;
}

/** Prints the output of `enxame check` on the manager. Returns true if it found problems. */
async function testCluster(manager: Machine): Promise<boolean> {
  console.log('\nTesting the cluster...');
  const output = await manager.run('DOCKER_CONTEXT=default enxame check 2>&1; echo "$?"');
  const lines = output.split('\n');
  console.log(lines.slice(0, -1).join('\n'));
  return lines.at(-1) !== '0';
}
