/** `enxame deploy`: load, plan, ask, build, apply, wait. It keeps no state, so the same command continues after an interruption. */
import { ApiError } from '#libs/api-client';
import { changeBetween, ComposeError, convertProject, planStack } from '#libs/compose';
import type { ClusterState, Leftover, Plan, Stack } from '#libs/compose';
import { apiClient } from '../api.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';
import { askForAdmission } from './admission.js';
import { awaitCopies } from './built-copies.js';
import { checkData } from './check-data.js';
import { readDataPlaces, readExistingData } from './existing-data.js';
import { chooseFirstData, copyFirstData, withFirstData } from './first-data.js';
import type { DeployOptions } from './options.js';
import { changesAnything, planDocument, planLines, type Report } from './plan-report.js';
import { readProject } from './read-project.js';
import { RegistryLogins } from './registry-logins.js';
import { printFailure, printSuccess } from './result.js';
import { Rollout } from './rollout.js';
import { changedMeanwhile, StackClient } from './stack-client.js';
import { StackImages } from './stack-images.js';
import { Terminal } from './terminal.js';

/** A step of a build may print nothing for a long time. */
const buildSilenceMsMax = 3_600_000;

interface Deployment {
  stack: Stack;
  options: DeployOptions;
  client: StackClient;
  images: StackImages;
  terminal: Terminal;
}

export async function deploy(options: DeployOptions): Promise<void> {
  try {
    await planAndApply(options);
  } catch (error) {
    if (error instanceof ComposeError) throw new UserError(error.message);
    if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error;
    throw new UserError('the connection to the cluster was lost. Run the same command again to continue');
  }
}

async function planAndApply(options: DeployOptions): Promise<void> {
  const terminal = new Terminal(options.json ? process.stderr : process.stdout);
  if (options.copyData && !options.bindsAsVolumes)
    throw new UserError('--copy-data needs --binds-as-volumes');
  const project = readProject(options);
  const stack = convertProject(project, {
    bindsAsVolumes: options.bindsAsVolumes,
    existing: options.bindsAsVolumes ? await readExistingData(apiClient(), project.name) : undefined,
    skipsBuilds: options.build === false,
  });
  const logins = new RegistryLogins(options.withRegistryAuth);
  const images = new StackImages(stack, logins, options);
  await images.readSources();
  const client = new StackClient(apiClient(), stack, logins);
  const cluster = { ...(await client.read()), ...(await readDataPlaces(client.api)) };
  await images.lookUp(client.api, cluster, options.resolveImage);
  await images.findLost(client.api, cluster);
  const plan = planStack(stack, cluster, images);
  const { fit, refusals, warnings } = await askForAdmission(client.api, plan, options.prune);
  const data = await checkData(client.api, plan.data, cluster);
  const chosen = refusals.length > 0 ? [] : await chooseFirstData(stack, data, options, terminal);
  const report: Report = {
    stack,
    plan: { ...plan, data: withFirstData(data, chosen) },
    buildCount: images.pending(plan).length,
    prunes: options.prune,
    warnings: [...stack.warnings, ...images.warnings, ...plan.warnings, ...warnings],
    fit,
  };
  for (const { file, line, message } of report.warnings) terminal.warn(`${file}:${line}: ${message}`);
  if (refusals.length > 0) {
    const hint =
      !options.prune && plan.leftovers.some(({ isInTheWay }) => isInTheWay)
        ? '. Add --prune to first remove the services that are no longer in the project'
        : '';
    throw new UserError([...refusals, `Nothing was changed${hint}`].join('\n'));
  }
  if (options.json) printJson(planDocument(report));
  else terminal.print(...planLines(report, options.dryRun));
  if (!options.prune) refuseSecondWriters(plan);
  if (options.dryRun || (options.json && !options.yes)) return;

  const deployment = { stack, options, client, images, terminal };
  const hasChanges = changesAnything(report);
  if (hasChanges) await askWhetherToGoOn(options, 'Deploy?');
  for (const [signal, code] of [
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const) {
    process.once(signal, () => {
      console.error(
        '\nenxame: interrupted. Updates already in progress keep running. Run the same command again to continue',
      );
      process.exit(code);
    });
  }
  const prepared = hasChanges ? await prepare(deployment, plan, cluster) : cluster;
  await copyFirstData(client.api, { stack, data, chosen }, terminal);
  await rollOut(deployment, prepared);
}

function refuseSecondWriters({ leftovers }: Plan): void {
  for (const { name, takeover } of leftovers) {
    if (takeover === undefined) continue;
    const { by, data } = takeover;
    throw new ComposeError(
      by.at,
      `service ${by.key} would write to ${data} at the same time as ${name}, which is no longer in the project. Nothing was changed. Add --prune to stop and remove ${name} first`,
    );
  }
}

/** Does everything that running services do not notice, and returns the cluster's state after that. */
async function prepare(
  { stack, client, images, terminal }: Deployment,
  plan: Plan,
  planned: ClusterState,
): Promise<ClusterState> {
  const requireUnchanged = async (): Promise<ClusterState> => {
    const current = await client.read();
    const change = changeBetween(stack, planned, current);
    if (change !== undefined) throw changedMeanwhile(change);
    return current;
  };
  let current = await requireUnchanged();
  const builds = images.pending(plan);
  for (const build of builds)
    await images.build(apiClient(currentEndpoint(), buildSilenceMsMax), build, terminal);
  if (builds.length > 0) current = await requireUnchanged();
  if (plan.networks.length + plan.payloads.length === 0) return current;
  await client.prepare(plan);
  // The services stay as planned, so that a change made from here on is noticed when they are updated.
  return { ...(await client.read()), services: current.services, tasks: current.tasks };
}

async function rollOut(deployment: Deployment, cluster: ClusterState): Promise<void> {
  const { stack, options, client, images, terminal } = deployment;
  // The same plan again, now with the digests of the builds and the ids of new secrets and configs.
  const plan = planStack(stack, cluster, images);
  const leftovers = options.prune ? plan.leftovers : [];
  await prune(
    deployment,
    leftovers.filter(({ isInTheWay }) => isInTheWay),
  );
  const outcomes = await new Rollout(client, plan, terminal).run(
    cluster,
    (options.timeout ?? Infinity) * 1_000,
  );
  if (outcomes.some(({ phase }) => phase !== 'done')) {
    await printFailure(client.api, outcomes, terminal);
    throw new UserError(`the deployment of ${stack.name} failed`);
  }
  // Last, because the old version needs them if the new one fails.
  await prune(
    deployment,
    leftovers.filter(({ isInTheWay }) => !isInTheWay),
  );
  await awaitCopies(client.api, plan, terminal);
  await printSuccess(client.api, stack.name, outcomes, terminal);
}

async function prune({ client, terminal }: Deployment, leftovers: readonly Leftover[]): Promise<void> {
  for (const leftover of leftovers) {
    try {
      await client.remove(leftover);
      terminal.print(`Removed ${leftover.kind} ${leftover.name}`);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const message = `cannot remove ${leftover.kind} ${leftover.name}: ${error.message}`;
      if (leftover.isInTheWay && error.status !== 404) throw new UserError(message);
      terminal.warn(message);
    }
  }
}
