/**
 * `enxame machine rm HOST`: moves the machine's tasks to other nodes, removes it from the cluster and uninstalls
 * Enxame.
 */
import type { ActionPlan, LastImageList, StandbyList, VolumeHome, VolumeHomeList } from '#libs/api-client';
import { describeError } from '#libs/model';
import { currentContextName } from '../endpoint/docker-contexts.js';
import { otherManagersOf } from '../endpoint/managers-of-context.js';
import { LoginError } from '../ssh.js';
import { UserError } from '../user-error.js';
import { dropFromContext } from './docker-context.js';
import {
  clusterEndpoint,
  defaultContext,
  hasLocalNode,
  hostOfManager,
  inspect,
  loginOf,
} from './find-cluster.js';
import type { MachineFacts } from './machine-facts.js';
import { callNode, hostNameOf, machineAt, sshArgumentsOf, userPrefixOf } from './machine.js';
import { listTasks, unsettledServicesOf } from './moved-services.js';
import {
  dataLeftOn,
  leftToUser,
  managerCountWarning,
  planDeadRemoval,
  planRemoval,
  servicesLeftBy,
  standingsOf,
} from './removal-plan.js';
import type { RemovalPlan, Standing } from './removal-plan.js';
import { confirm, refusal, runStep } from './run-steps.js';

export interface RemovalOptions {
  name?: string;
  /** Also deletes images, containers and volumes. */
  purge: boolean;
  yes: boolean;
}

/** How the package's `postrm` names a directory that a purge has certainly kept. */
const keptData = /(?<!that) is kept, with /;

export async function removeMachine(host: string, options: RemovalOptions): Promise<void> {
  let machine: MachineFacts;
  try {
    machine = await inspect(host);
  } catch (error) {
    if (!(error instanceof LoginError)) throw error;
    console.error(error.message);
    return removeDeadMachine(host, options);
  }
  const manager = await otherManager(machine, options.name);
  const plan = planRemoval({ machine, nodes: manager?.nodes, withState: options.purge });
  const byHand = leftToUser(machine, options.purge);
  if (plan.problem === undefined && plan.steps.length === 0) {
    if (byHand !== undefined) throw new UserError(byHand);
    return console.log(`Enxame is not installed on ${host}.`);
  }
  // Before a purge, ask the context's cluster even if the node has left it. The node may still have a volume that a
  // service waits for.
  const mayPurgeData = options.purge && !isInCluster(machine);
  const asked = mayPurgeData ? await managerOfContext(host, options.name) : manager;
  if (asked !== undefined)
    await checkVolumes(asked, (homes) =>
      standingsOf(machine, plan, { nodes: asked.nodes ?? [], homes }).filter(
        ({ state }) => state !== 'removed' || options.purge,
      ),
    );
  if (manager !== undefined) await checkServices(plan, manager);
  if (byHand !== undefined) console.error(`Warning: ${byHand}`);
  const names = [machine.name, (machine.node ?? machine.silentNode)?.address ?? ''];
  const warnings = await carryOutRemoval(plan, { host, manager, names }, options);
  if (byHand !== undefined) throw new UserError(byHand);
  if (warnings.some((warning) => keptData.test(warning)))
    throw new UserError(
      `Enxame was uninstalled from ${host}, but not all of its data was deleted. See the warning above`,
    );
}

/** Throws if the removal would leave a service waiting for a volume, which could then no longer be moved. */
async function checkVolumes(
  manager: MachineFacts,
  standingsIn: (homes: VolumeHome[]) => Standing[],
): Promise<void> {
  const { homes } = await ask<VolumeHomeList>(manager, 'volume-homes');
  const hasStandbys = homes.some(({ standby }) => standby !== undefined);
  const standbys = hasStandbys ? (await ask<StandbyList>(manager, 'volume-standbys')).standbys : [];
  for (const standing of standingsIn(homes)) {
    const { problems, warnings } = dataLeftOn(standing, homes, standbys);
    if (problems.length > 0) throw refusal(problems);
    for (const warning of warnings) console.error(`Warning: ${warning}`);
  }
}

/** Throws if a service can run on no other node, and warns of lesser effects. */
async function checkServices({ steps }: RemovalPlan, manager: MachineFacts): Promise<void> {
  const forget = steps.find((step) => step.do === 'forget');
  if (forget === undefined) return;
  const { nodeId, name } = forget;
  const isDrained = steps.some((step) => step.do === 'drain');
  const plan = await ask<ActionPlan>(manager, `nodes/${nodeId}/plan`, { availability: 'drain' });
  const last = isDrained ? await ask<LastImageList>(manager, `nodes/${nodeId}/last-images`) : undefined;
  const { problems, warnings } = servicesLeftBy({ name, isDrained }, plan, last?.images ?? []);
  if (problems.length > 0) throw refusal(problems);
  // Also warn of services that an earlier drain, or the node's failure, has stopped. The plan leaves those out.
  const at = machineAt(manager.host);
  const unwell = await unsettledServicesOf(at, await listTasks(at, { node: [nodeId] }));
  for (const warning of [...warnings, ...unwell.map((line) => `${line}. It has run on ${name}`)])
    console.error(`Warning: ${warning}`);
}

/** Calls the manager's API. Any failure stops the removal. */
function ask<Answer>(manager: MachineFacts, path: string, body?: object): Promise<Answer> {
  const method = body === undefined ? 'GET' : 'POST';
  return callNode<Answer>(machineAt(manager.host), method, `/enxame/v1/${path}`, body).catch(
    (error: unknown) => {
      throw refusal([`cannot check what the removal would do to services: ${describeError(error)}`]);
    },
  );
}

async function removeDeadMachine(host: string, options: RemovalOptions): Promise<void> {
  const manager = await managerOfContext(host, options.name);
  if (manager?.nodes === undefined) {
    throw refusal([
      `${host} is unreachable, and no working manager was found to remove it from the cluster. Run this command on a manager, or switch to the cluster's Docker context first. If most managers are down, see "enxame status".`,
    ]);
  }
  const plan = planDeadRemoval(hostNameOf(host), manager.nodes);
  const { node } = plan;
  if (node !== undefined) await checkVolumes(manager, () => [{ name: node.name, state: 'unreachable' }]);
  await checkServices(plan, manager);
  const names = [node?.name ?? '', node?.address ?? ''];
  await carryOutRemoval(plan, { host, manager, names }, options);
  console.log(
    `Nothing was changed on ${host} itself. If the machine comes back, run this command again to uninstall Enxame.`,
  );
}

/** Returns the steps' warnings. */
async function carryOutRemoval(
  { problem, steps }: RemovalPlan,
  { host, manager, names }: { host: string; manager: MachineFacts | undefined; names: string[] },
  options: RemovalOptions,
): Promise<string[]> {
  if (problem !== undefined) throw refusal([problem]);
  const managerCount = managerCountWarning(steps, manager?.nodes ?? []);
  if (managerCount !== undefined) console.error(`Warning: ${managerCount}`);
  if (steps.some((step) => step.do === 'leave' && step.isLast))
    console.error(
      'Warning: this is the cluster\'s last machine, so its services, secrets and configs are erased. To keep them, back up the cluster first, or uninstall with "apt remove enxame" instead',
    );
  await confirm(steps, options);
  const warnings: string[] = [];
  for (const step of steps) warnings.push(...(await runStep(step, machineAt(manager?.host ?? host))));
  const isRemoved = (other: string): boolean => isSameLogin(other, host) || names.includes(hostNameOf(other));
  for (const name of new Set([options.name ?? defaultContext, currentContextName()])) {
    for (const line of await dropFromContext(name, isRemoved, manager?.host)) console.log(line);
  }
  return warnings;
}

/** Another manager of the machine's cluster, even if that cluster has already removed the machine. */
async function otherManager(
  machine: MachineFacts,
  name: string | undefined,
): Promise<MachineFacts | undefined> {
  const node = machine.node ?? machine.silentNode;
  if (node === undefined || !isInCluster(machine)) return undefined;
  const ownId = machine.node?.id;
  const addresses = node.managers.map(hostOfManager);
  const guesses = addresses.map((address) => `${userPrefixOf(machine.host)}${address}`);
  const hosts = [...knownManagers(name), ...guesses].filter((host) => !isSameLogin(host, machine.host));
  return firstMachine(hosts, (other) => {
    if (other.node === undefined || other.nodes === undefined || other.node.id === ownId) return false;
    return other.nodes.some(({ id }) => id === ownId) || addresses.includes(other.node.address);
  });
}

const isInCluster = ({ node, silentNode }: MachineFacts): boolean =>
  silentNode !== undefined || (node !== undefined && node.state !== 'inactive');

/** A working manager of the Docker context's cluster, other than `host`. */
function managerOfContext(host: string, name: string | undefined): Promise<MachineFacts | undefined> {
  const candidates = knownManagers(name).filter((other) => !isSameLogin(other, host));
  return firstMachine(candidates, ({ nodes }) => nodes !== undefined);
}

function knownManagers(name: string | undefined): string[] {
  const endpoint = clusterEndpoint(name);
  const login = endpoint === undefined ? undefined : loginOf(endpoint);
  const others = endpoint?.context === undefined ? [] : otherManagersOf(endpoint.context);
  return [...(login === undefined ? [] : [login]), ...others, ...(hasLocalNode() ? ['localhost'] : [])];
}

async function firstMachine(
  hosts: readonly string[],
  isWanted: (facts: MachineFacts) => boolean,
): Promise<MachineFacts | undefined> {
  for (const host of new Set(hosts)) {
    try {
      const facts = await inspect(host);
      if (isWanted(facts)) return facts;
    } catch (error) {
      if (!(error instanceof UserError)) throw error;
      console.error(error.message);
    }
  }
  return undefined;
}

/**
 * Whether two ssh addresses lead to the same machine. Ignores the user but compares the port, because machines behind
 * one gateway may differ only in their port.
 */
function isSameLogin(one: string, other: string): boolean {
  const key = (host: string): string => [...sshArgumentsOf(host).slice(0, -1), hostNameOf(host)].join(' ');
  return key(one) === key(other);
}
