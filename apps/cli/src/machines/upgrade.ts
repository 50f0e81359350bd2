/** `enxame upgrade`: installs another version on every node, one at a time. Running it again continues where it stopped. */
import { nodeHealth, type NodeHealth } from '#libs/model';
import { aligned } from '../output.js';
import { otherManagersOf } from '../endpoint/managers-of-context.js';
import { UserError } from '../user-error.js';
import type { Standby } from '../volumes/standbys.js';
import { ClusterJudge } from './cluster-judge.js';
import { watchFailovers } from './failover-watch.js';
import { isManager } from './growth-plan.js';
import { sshUrlOf } from './docker-context.js';
import {
  clusterEndpoint,
  inspect,
  inspectAll,
  loginOf,
  managerAt,
  OnlyManagerDown,
  requireOnlyManagerUp,
} from './find-cluster.js';
import { type MachineFacts } from './machine-facts.js';
import { callNode, machineAt, userPrefixOf, type Machine } from './machine.js';
import { reinstallOnlyManager } from './only-manager.js';
import { targetOf } from './package-file.js';
import { requireRollingUpgrade } from './rolling-upgrade.js';
import { awaitingNode } from './run-step.js';
import { confirm, refusal, runStep } from './run-steps.js';
import {
  autolockWarnings,
  byName,
  downgradeProblems,
  isOlder,
  planUpgrade,
  releaseOf,
  takeoverWarning,
  type Member,
  type UpgradePlan,
} from './upgrade-plan.js';

type Features = Parameters<typeof downgradeProblems>[0];

export interface UpgradeOptions {
  name?: string;
  package?: string;
  to?: string;
  yes: boolean;
}

export async function upgradeCluster(hosts: string[], options: UpgradeOptions): Promise<void> {
  const target = targetOf(options);
  const members = await membersOf(hosts, options.name).catch(async (error: unknown) => {
    if (!(error instanceof OnlyManagerDown)) throw error;
    await requireRollingUpgrade([error.machine], target);
    await reinstallOnlyManager(error, target, options);
    return membersOf(hosts, options.name);
  });
  console.log(`${table(members).join('\n')}\n`);
  const managers = members.flatMap(({ node, machine }) =>
    node.isManager && typeof machine !== 'string' ? [machineAt(machine.host)] : [],
  );
  let standbys = (await standbysOf(managers)) ?? [];
  const homes = automaticHomesOf(standbys);
  const { problems, steps } = planUpgrade(members, target, homes);
  const unreadable = downgradeProblems(await featuresOf(managers), target.version);
  // Check this before `requireRollingUpgrade`, whose advice to stop all nodes would not help with unreadable data.
  if (unreadable.length > 0) throw refusal(unreadable);
  const machines = members.flatMap(({ machine }) => (typeof machine === 'string' ? [] : machine));
  await requireRollingUpgrade(machines, target);
  if (problems.length > 0) throw refusal(problems);
  const goesBack = steps.some(({ from }) => from !== undefined && isOlder(target.version, from));
  if (!goesBack)
    await requireSteadyManagers(
      members.filter(({ node }) => !steps.some(({ name }) => name === node.name)),
      target.version,
    );
  if (steps.length === 0) return console.log(`Every node already runs Enxame ${target.version}.`);
  const judge = new ClusterJudge(managers);
  const wrong = await judge.begin();
  if (wrong.length > 0) console.log(`Existing problems, which the upgrade ignores\n${wrong.join('\n')}\n`);
  if (members.some(({ machine }) => typeof machine !== 'string' && machine.node?.hasAutolock))
    for (const warning of autolockWarnings(members, standbys)) console.error(`Warning: ${warning}`);
  const risky = steps.flatMap(({ name }) => (homes.includes(name) ? name : []));
  if (risky.length > 0) console.error(`Warning: ${takeoverWarning(risky)}`);
  await confirm(steps, options);
  for (const step of steps) {
    // Ask again, because volumes may have moved since the plan was made.
    standbys = (await standbysOf(managers)) ?? standbys;
    const interruptions = await watchFailovers(managers, standbys);
    const failure = await upgradeNode(
      step,
      judge,
      rollbackHint(step, options),
      automaticHomesOf(standbys).includes(step.name),
    ).catch((error: Error) => error);
    const takeovers = await interruptions();
    const stopped = `the upgrade stopped after installing Enxame ${step.version} on ${step.name}. Run the same command again to continue.`;
    if (takeovers.length > 0)
      throw new UserError([failure?.message ?? stopped, 'Meanwhile:', ...takeovers].join('\n'));
    if (failure) throw failure;
  }
  console.log(`\nEvery node now runs Enxame ${target.version}, and there are no new problems.`);
}

/**
 * Throws if a manager that already has the new version is crashing. A repeated upgrade ignores existing problems, and
 * would otherwise install that version everywhere.
 */
async function requireSteadyManagers(members: readonly Member[], version: string): Promise<void> {
  for (const { node, machine } of members) {
    if (!node.isManager || typeof machine === 'string') continue;
    const health = await callNode<NodeHealth>(machineAt(machine.host), 'GET', nodeHealth).catch(
      () => undefined,
    );
    if (health?.managerCrashes)
      throw new UserError(
        `the manager on ${node.name} runs Enxame ${version}, and has crashed in the last three minutes. See "journalctl -u enxame" there. Try again once it stays up, or choose another version.`,
      );
  }
}

/** Reads the cluster's features. Asks all managers and ignores failures, because one may be broken. */
async function featuresOf(managers: readonly Machine[]): Promise<Features> {
  const ask = (manager: Machine): Promise<{ items: Features }> =>
    callNode(manager, 'GET', '/enxame/v1/features');
  const answers = await Promise.allSettled(managers.map(ask));
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value.items : []));
}

const automaticHomesOf = (standbys: readonly Standby[]): string[] =>
  standbys.flatMap(({ home, isAutomatic }) => (isAutomatic === undefined ? [] : (home ?? [])));

/** Undefined if no manager answers. */
function standbysOf(managers: readonly Machine[]): Promise<Standby[] | undefined> {
  const ask = (manager: Machine): Promise<{ standbys: Standby[] }> =>
    callNode(manager, 'GET', '/enxame/v1/volume-standbys');
  return Promise.any(managers.map(ask)).then(
    ({ standbys }) => standbys,
    () => undefined,
  );
}

/**
 * Pairs each of the cluster's nodes with its machine. `hosts` are the ssh logins that the user gave: for machines that
 * ssh cannot reach at their cluster addresses, or for one manager to start from.
 */
async function membersOf(hosts: string[], name: string | undefined): Promise<Member[]> {
  const named = await inspectAll(hosts);
  requireOnlyManagerUp(named);
  const endpoint = named.some(isManager) ? undefined : clusterEndpoint(name);
  const manager = named.find(isManager) ?? (await managerAt(endpoint));
  if (manager?.nodes === undefined)
    throw new UserError(
      'cannot find a working manager. Switch to the Docker context of the cluster, or run: enxame upgrade USER@MANAGER',
    );
  const user = userPrefixOf(manager.host);
  const known = [...named, manager];
  // Also try the context's logins, because `enxame up` may have used other users or host names.
  const logins = endpoint?.context === undefined ? [] : otherManagersOf(endpoint.context).map(sshUrlOf);
  const own = endpoint && loginOf(endpoint);
  for (const login of [own ?? [], logins].flat().filter((one) => one !== manager.host)) {
    const other = await reach(login);
    if (typeof other !== 'string') known.push(other);
  }
  const members: Member[] = [];
  for (const node of [...manager.nodes].sort(byName)) {
    // A machine whose node is down can only be matched by name.
    const found = known.find(
      (one) => (one.node?.id || undefined) === node.id || (!one.node && one.name === node.name),
    );
    members.push({ node, machine: found ?? (await reach(`${user}${node.address}`)) });
  }
  const strangers = named.filter((one) => !members.some(({ machine }) => machine === one));
  if (strangers.length > 0)
    throw new UserError(
      `these machines are not in the same cluster as ${manager.name}: ${strangers.map(({ host }) => host).join(', ')}`,
    );
  return members;
}

async function reach(host: string): Promise<MachineFacts | string> {
  return inspect(host).catch((error: unknown) => {
    if (error instanceof UserError) return error.message;
    throw error;
  });
}

function table(members: readonly Member[]): string[] {
  const rows = members.map(({ node, machine }) => [
    node.name,
    typeof machine === 'string' ? 'unreachable' : machine.host,
    node.isLeader ? 'leader' : node.isManager ? 'manager' : 'worker',
    node.isUp ? 'healthy' : 'unhealthy',
    typeof machine === 'string' ? '-' : (machine.version ?? 'not installed'),
  ]);
  return aligned([['NODE', 'LOGIN', 'ROLE', 'STATE', 'ENXAME'], ...rows]);
}

async function upgradeNode(
  step: UpgradePlan['steps'][number],
  judge: ClusterJudge,
  back: string,
  isHome: boolean,
): Promise<void> {
  const machine = machineAt(step.host);
  await runStep(step, machine).catch(async (cause: Error) => {
    throw new UserError(`${cause.message}${back}${isHome ? await rescueHome(step) : ''}`, { cause });
  });
  try {
    await judge.untilWhole(machine, step.name);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new UserError(
      `the upgrade stopped after installing Enxame ${step.version} on ${step.name}: ${reason}\nFix the cause and run the same command again to continue.${back}${isHome ? await rescueHome(step) : ''}`,
      { cause: error },
    );
  }
}

/** Reinstalls the earlier version if the daemon is down, because a user could not do so before the standby takes over. */
async function rescueHome({ host, name, from, version }: UpgradePlan['steps'][number]): Promise<string> {
  const machine = machineAt(host);
  const succeeds = (work: Promise<unknown>): Promise<boolean> =>
    work.then(
      () => true,
      () => false,
    );
  if (await succeeds(machine.run(awaitingNode(0)))) return '';
  const before = releaseOf(from) ?? version;
  return before !== version &&
    (await succeeds(runStep({ do: 'install', host, name, version: before }, machine)))
    ? `\n${name} is back on Enxame ${before}, because it has volumes whose standby takes over from a node that stays away.`
    : `\nWarning: ${takeoverWarning([name])}`;
}

function rollbackHint({ from, version }: UpgradePlan['steps'][number], { name }: UpgradeOptions): string {
  const before = releaseOf(from);
  if (before === undefined || before === version) return '';
  const context = name === undefined ? '' : ` --name ${name}`;
  return ` To roll back: enxame upgrade --to ${before}${context}`;
}
