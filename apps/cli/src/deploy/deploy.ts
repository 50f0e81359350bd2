/**
 * `enxame deploy`: loads the project, plans, asks for confirmation and builds. Then it submits the deployment to the
 * cluster and only watches it.
 */
import { ApiError, type ApiClient } from '#libs/api-client';
import {
  changeBetween,
  ComposeError,
  convertProject,
  mayChange,
  planStack,
  unexpectedWarnings,
} from '#libs/compose';
import type { ClusterState, DataPlan, Plan, Stack } from '#libs/compose';
import { apiClient } from '../api.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { printJson } from '../print-json.js';
import { awaitTurn, origin, readDeployment, type Deployment } from '../stacks/deployments.js';
import { reportDetached, watchToEnd } from '../stacks/watch.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { askForAdmission } from './admission.js';
import { awaitCopies } from './built-copies.js';
import { checkData } from './check-data.js';
import { dataLines } from './data-report.js';
import { commitOf, lacksCommit, requestOf } from './deployment-request.js';
import { readDataPlaces, readExistingData, unless } from './existing-data.js';
import { chooseFirstData, copyFirstData, withFirstData } from './initial-data.js';
import type { DeployOptions } from './options.js';
import { changesAnything, planDocument, planLines, type Report } from './plan-report.js';
import { projectReader } from './read-project.js';
import { RegistryLogins } from './registry-logins.js';
import { StackClient } from './stack-client.js';
import { StackImages } from './stack-images.js';
import { Terminal } from './terminal.js';
import { snapshotRefusal } from './snapshot-advice.js';
import { withDepartures, withImageVolumes } from './unmounted-data.js';
import { convertWithSecrets } from './secret-commands.js';
import { PreviewDeployment } from './preview.js';

/** Generous, because a step of a build may print nothing for a long time. */
const buildSilenceMsMax = 3_600_000;

/** Read once, because the files may be edited while the command waits for its turn. */
interface Sources {
  api: ApiClient;
  stack: Stack;
  logins: RegistryLogins;
  images: StackImages;
  directory: string;
  commit: string | undefined;
  preview: PreviewDeployment | undefined;
  /** The number of the stack's latest deployment when the command first looked. */
  firstSeen?: number;
}

interface Attempt extends Sources {
  options: DeployOptions;
  client: StackClient;
  terminal: Terminal;
  /** The number of the stack's latest deployment when the plan was made. */
  basedOn: number;
}

/** Another deployment started after the plan was made. */
class Overtaken extends Error {}

export async function deploy(options: DeployOptions): Promise<void> {
  if (options.copyData && !options.bindsAsVolumes)
    throw new UserError('--copy-data needs --binds-as-volumes');
  if (options.expires && options.preview === undefined) throw new UserError('--expires needs --preview');
  const terminal = new Terminal(options.json ? process.stderr : process.stdout);
  const preview =
    options.preview === undefined ? undefined : new PreviewDeployment(apiClient(), options, terminal);
  await deployInTurn(options, terminal, preview).finally(() => preview?.removeIfUnused());
}

const isPlanOnly = ({ dryRun, json, yes }: DeployOptions): boolean => dryRun || (json && !yes);

async function deployInTurn(
  options: DeployOptions,
  terminal: Terminal,
  preview: PreviewDeployment | undefined,
): Promise<void> {
  let sources: Sources | undefined;
  for (;;) {
    try {
      sources ??= await readSources(options, preview);
      return await planAndDeploy(options, sources, terminal);
    } catch (error) {
      if (error instanceof Overtaken)
        terminal.print('Another deployment started first, so a new plan is needed.');
      else if (error instanceof ComposeError) throw new UserError(error.message);
      else if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET') throw error;
      else
        throw new UserError('the connection to the cluster was lost. Run the same command again to continue');
    }
  }
}

async function readSources(options: DeployOptions, preview: PreviewDeployment | undefined): Promise<Sources> {
  const project = (await preview?.readProject()) ?? projectReader(options)();
  const commit = commitOf(project.directory);
  const api = apiClient();
  const conversion = {
    bindsAsVolumes: options.bindsAsVolumes,
    existing: options.bindsAsVolumes ? await readExistingData(api, project.name) : undefined,
    skipsBuilds: options.build === false,
    isPreview: preview !== undefined,
  };
  const converted = await convertWithSecrets(
    (outputOf) => convertProject(project, { ...conversion, outputOf }),
    options,
  );
  const stack = (await preview?.reserve(converted, isPlanOnly(options))) ?? converted;
  const logins = new RegistryLogins(options.withRegistryAuth);
  const images = new StackImages(stack, logins, options);
  await images.readSources();
  return { api, stack, logins, images, directory: project.directory, commit, preview };
}

async function planAndDeploy(options: DeployOptions, sources: Sources, terminal: Terminal): Promise<void> {
  const { api, stack, preview } = sources;
  const images = sources.images.withSameSources();
  const basedOn = isPlanOnly(options) ? 0 : await takeTurn(sources, options, terminal);
  const client = new StackClient(api, stack);
  const cluster = { ...(await client.read()), ...(await readDataPlaces(api)) };
  await images.lookUp(api, cluster, options.resolveImage);
  await images.findLost(api, cluster);
  const plan = planStack(stack, cluster, images);
  const { fit, refusals, warnings } = await askForAdmission(api, plan, options.prune);
  // Without pruning, a service that has left the project keeps its mounts.
  const staying = options.prune ? [] : plan.departed.map(({ Name }) => Name);
  const listed = plan.data.filter(
    ({ name, services }) =>
      !preview?.coming.includes(name) && !services.every((each) => staying.includes(each)),
  );
  const changing = plan.services.filter(mayChange);
  const placed = withDepartures(await checkData(api, listed, cluster), fit, changing);
  const data = await withImageVolumes(api, placed, changing, cluster);
  const chosen = refusals.length > 0 ? [] : await chooseFirstData(stack, data, options, terminal);
  const report: Report = {
    stack,
    plan: { ...plan, data: withFirstData(data, chosen) },
    buildCount: images.pending(plan).length,
    prunes: options.prune,
    snapshot: options.snapshot,
    warnings: [...stack.warnings, ...images.warnings, ...plan.warnings, ...warnings],
    unchecked: images.unchecked.toSorted(),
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
  else terminal.print(...planLines(report, options.dryRun), ...(preview?.planLines() ?? []));
  if (!options.prune) refuseSecondWriters(plan);
  const noSnapshot = snapshotRefusal(report.plan, options.snapshot, changesAnything(report));
  if (noSnapshot !== undefined) throw new UserError(noSnapshot);
  if (isPlanOnly(options)) return;

  if (changesAnything(report)) await askWhetherToGoOn(options, 'Deploy?');
  const attempt = { ...sources, images, options, client, terminal, basedOn };
  await build(attempt, plan, cluster);
  // The same plan again, now with the digests of the builds.
  const final = planStack(stack, cluster, images);
  await confirmLostVolumes(attempt, { data, final, cluster });
  await preview?.prepare();
  await copyFirstData(api, { stack, data, chosen }, terminal);
  const deployment = await submit(attempt, final);
  if (options.detach) return reportDetached(deployment, terminal);
  const sourcesByName = new Map(stack.services.map((each) => [each.spec.Name, each]));
  await watchToEnd(api, deployment, terminal, {
    timeout: options.timeout,
    sourceOf: (name) => sourcesByName.get(name),
    shownWarnings: (name, all) => unexpectedWarnings(final, name, all),
    beforeSuccess: () => awaitCopies(api, final, terminal),
  });
  await preview?.printLinks();
}

/** Waits for other deployments. Waiting commands are not served in order, so this throws if a later commit went first. */
async function takeTurn(sources: Sources, { timeout }: DeployOptions, terminal: Terminal): Promise<number> {
  const { api, stack, directory, commit } = sources;
  const see = (number: number): number => (sources.firstSeen ??= number);
  let hasWaited = false;
  const onWait = (number: number): void => {
    hasWaited = true;
    see(number);
  };
  const basedOn = await awaitTurn(api, stack.name, terminal, { timeout, onWait });
  if (see(basedOn) === basedOn && !hasWaited) return basedOn;
  const { items } = await api.call('listDeployments', { params: { stack: stack.name } });
  const later = items.findLast(
    ({ state, number }) => number >= see(basedOn) && (state === 'succeeded' || state === 'waiting'),
  );
  if (later === undefined || !lacksCommit(directory, commit, later.commit)) return basedOn;
  const lack = `deployment ${later.number} has deployed commit ${later.commit!.slice(0, 8)}, which this one does not contain`;
  // Only warn if the command began after that deployment, because it may be meant to take it back.
  if (later.number === see(basedOn)) terminal.warn(lack);
  else throw new UserError(`${lack}. Nothing was changed. To deploy anyway, run the command again`);
  return basedOn;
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

async function build(attempt: Attempt, plan: Plan, planned: ClusterState): Promise<void> {
  const { stack, client, images, terminal } = attempt;
  const requireUnchanged = async (): Promise<void> => {
    const change = changeBetween(stack, planned, await client.read());
    if (change === undefined) return;
    await requireNotOvertaken(attempt);
    throw new UserError(
      `${change} was changed after the plan was made. Run the command again for a new plan`,
    );
  };
  await requireUnchanged();
  const builds = images.pending(plan);
  for (const each of builds)
    await images.build(apiClient(currentEndpoint(), buildSilenceMsMax), each, terminal);
  if (builds.length > 0) await requireUnchanged();
}

/** Asks again if a newly built image drops a `VOLUME`, which the plan could not know. */
async function confirmLostVolumes(
  { api, options, terminal }: Attempt,
  { data, final, cluster }: { data: readonly DataPlan[]; final: Plan; cluster: ClusterState },
): Promise<void> {
  const open = data.filter(({ kind, isUnchecked }) => kind === 'anonymous' && isUnchecked);
  if (open.length === 0) return;
  const lost = (await withImageVolumes(api, open, final.services, cluster)).filter(
    ({ name, state }) => state === 'unmounted' && open.some((each) => each.name === name),
  );
  if (lost.length === 0) return;
  terminal.print(...dataLines(lost));
  await askWhetherToGoOn(options, 'Deploy without that data?');
}

async function requireNotOvertaken({ api, stack, basedOn }: Attempt): Promise<void> {
  const latest = await unless(404, readDeployment(api, stack.name, 'latest'));
  if (latest && (latest.number !== basedOn || latest.state === 'running')) throw new Overtaken();
}

async function submit(attempt: Attempt, plan: Plan): Promise<Deployment> {
  const { api, stack, options, logins, commit, basedOn } = attempt;
  const { message, onFailure, snapshot } = options;
  const parts = await requestOf(api, plan, logins, options.prune);
  const allowErrors = options.allowErrors || undefined;
  const body = { ...parts, ...origin(), message, commit, onFailure, allowErrors, snapshot, basedOn };
  try {
    return await retryDuringOutage(() =>
      api.call('createDeployment', { params: { stack: stack.name }, body }),
    );
  } catch (error) {
    if (error instanceof ApiError && error.status === 409) await requireNotOvertaken(attempt);
    throw error;
  }
}
