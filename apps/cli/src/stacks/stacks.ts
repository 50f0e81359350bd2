/** `enxame stack`. */
import { ApiError, type ApiClient } from '#libs/api-client';
import { apiClient } from '../api.js';
import { unless } from '../deploy/existing-data.js';
import { Terminal } from '../deploy/terminal.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { printable } from '../output.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage, retryDuringRestart } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { awaitStandbys } from '../volumes/standby-wait.js';
import {
  awaitTurn,
  deadlineOf,
  nextVersion,
  origin,
  readDeployment,
  type Deployment,
  type Step,
} from './deployments.js';
import { checkImages } from './missing-images.js';
import { cancelResult, historyLines, stackListLines, statusLines, undoPlanLines } from './stack-lines.js';
import { reportDetached, watchToEnd } from './watch.js';

const turnsMax = 3;

interface Output {
  json: boolean;
}

export async function listStacks({ json }: Output): Promise<void> {
  const list = await apiClient().call('listStacks');
  if (json) printJson(list);
  else console.log(stackListLines(list.items).join('\n'));
}

export async function showStatus(stack: string, { json, watch }: Output & { watch: boolean }): Promise<void> {
  const api = apiClient();
  const read = (): Promise<Deployment> => readDeployment(api, stack, 'latest');
  let deployment = await (watch ? retryDuringRestart(read) : read());
  if (watch && !json) {
    const terminal = new Terminal(process.stdout);
    terminal.print(`Deployment ${deployment.number} of ${stack} by ${deployment.author}`);
    return watchToEnd(api, deployment, terminal);
  }
  while (watch && deployment.state === 'running') deployment = await nextVersion(api, deployment, Infinity);
  if (json) printJson(deployment);
  else console.log([...statusLines(deployment), ...(await causeLines(api, deployment))].join('\n'));
  // An automatic undo means that the deployment that the user requested has failed.
  if (!['running', 'waiting', 'succeeded'].includes(deployment.state) || deployment.causedBy !== undefined)
    process.exitCode = 1;
  if (deployment.trouble || (deployment.state === 'waiting' && deployment.reason !== undefined))
    process.exitCode = 1;
  if (watch && deployment.notUp) process.exitCode = 1;
  if (deployment.state !== 'running') return;
  // A running deployment has no outcome, but one with such a step can no longer succeed.
  if (deployment.steps.some(({ state }) => ['failed', 'refused', 'rolled-back'].includes(state)))
    process.exitCode = 1;
  if (!json)
    console.log(`\nIt has no outcome yet. To wait for one, run: enxame stack status --watch ${stack}`);
}

/** Names the failure behind an automatic undo. The undo may have succeeded, so its own lines do not explain the exit code. */
async function causeLines(api: ApiClient, { stack, causedBy }: Deployment): Promise<string[]> {
  if (causedBy === undefined) return [];
  const reason = (await unless(404, readDeployment(api, stack, causedBy)))?.reason;
  return reason === undefined ? [] : ['', printable(`Deployment ${causedBy} failed: ${reason}`)];
}

export async function showHistory(stack: string, { json }: Output): Promise<void> {
  const api = apiClient();
  const history = await api.call('listDeployments', { params: { stack } });
  if (json) return printJson(history);
  if (history.items.length === 0)
    throw new UserError(
      `stack ${stack} has no deployments, or its history was removed with it. "enxame stack ls" lists the stacks`,
    );
  console.log(historyLines(history.items).join('\n'));
}

export async function cancel(stack: string, { stopJobs }: { stopJobs: boolean }): Promise<void> {
  const api = apiClient();
  const terminal = new Terminal(process.stdout);
  let deployment = await api.call('cancelDeployment', {
    params: { stack, number: 'latest' },
    body: { stopJobs },
  });
  const isBusy = ({ state }: Step): boolean => ['running', 'ready', 'waiting'].includes(state);
  const isLeftRunning = ({ steps }: Deployment): boolean =>
    !stopJobs && steps.some(isBusy) && steps.filter(isBusy).every(({ isJob }) => isJob);
  do deployment = await nextVersion(api, deployment, deadlineOf(2));
  while (deployment.state === 'running' && !isLeftRunning(deployment));
  terminal.print(...statusLines(deployment), '');
  terminal.print(
    deployment.state === 'running'
      ? `A job is running, and nothing else will start. To stop the job too, run: enxame stack cancel ${stack} --stop-jobs`
      : cancelResult(deployment, stopJobs),
  );
}

interface UndoOptions {
  to?: number;
  withData: boolean;
  allowErrors: boolean;
  yes: boolean;
  dryRun: boolean;
  detach: boolean;
  message?: string;
}

/** Waits again if another deployment has started between the wait and the plan. */
async function planInTurn(api: ApiClient, stack: string, options: UndoOptions, terminal: Terminal) {
  const query = { to: options.to, withData: options.withData || undefined };
  const plan = () => api.call('planStackUndo', { params: { stack }, query });
  if (options.dryRun) return plan();
  for (let tries = 1; ; tries++) {
    await awaitTurn(api, stack, terminal);
    const planned = tries < turnsMax ? await unless(409, plan()) : await plan();
    if (planned !== undefined) return planned;
  }
}

export async function undo(stack: string, options: UndoOptions): Promise<void> {
  const api = apiClient();
  const terminal = new Terminal(process.stdout);
  const params = { stack };
  const withData = options.withData || undefined;
  const plan = await planInTurn(api, stack, options, terminal);
  if (plan.hasChanges) terminal.print(...undoPlanLines(plan));
  else
    terminal.print(
      `${stack} already has the specs of deployment ${plan.target.number}. To go further back, use --to.`,
      ...plan.notes,
    );
  for (const warning of await checkImages(api, stack, plan.images)) terminal.warn(warning);
  if (options.dryRun) return;
  if (plan.hasChanges)
    await askWhetherToGoOn(
      options,
      plan.steps.some(({ kind }) => kind === 'volume') ? 'Undo, and set these writes aside?' : 'Undo?',
    );
  const body = {
    ...origin(),
    to: plan.target.number,
    withData,
    allowErrors: options.allowErrors || undefined,
    basedOn: plan.basedOn,
    stateId: options.yes ? undefined : plan.stateId,
    message: options.message,
  };
  const deployment = await retryDuringOutage(() => api.call('undoStack', { params, body })).catch(
    async (error: unknown) => {
      if (!(error instanceof ApiError) || error.status !== 409) throw error;
      const other = await readDeployment(api, stack, 'latest');
      const hasData = other.steps.some(({ kind }) => kind === 'volume');
      // An automatic undo leaves changes by hand alone, so it is not the same.
      const isSame =
        other.restores === body.to && other.causedBy === undefined && hasData === Boolean(withData);
      if (!isSame || other.number === plan.basedOn) throw error;
      terminal.print(`${other.author} has just started the same undo.`);
      return other;
    },
  );
  if (options.detach) return reportDetached(deployment, terminal);
  await watchToEnd(api, deployment, terminal, { shownNotes: plan.notes });
  const restored = plan.steps.flatMap(({ kind, name }) => (kind === 'volume' ? name : []));
  if (restored.length > 0) await awaitStandbys(api, restored, { print: (line) => terminal.print(line) });
}
