/** Prints the result of a deployment. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { describeError } from '#libs/model';
import { inComposeTerms } from '../deploy/compose-advice.js';
import type { Terminal } from '../deploy/terminal.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { whyLines } from '../why/why.js';
import type { Deployment, Step } from './deployments.js';
import { dataAdvice, evidenceLines, staysChanged } from './stack-lines.js';
import { readStackRoutes } from './stack-routes.js';

type NameOf = (name: string) => string;
type Cause = Operations['explainService']['response']['causes'][number];

/** Throws if the deployment has left a service failing. */
export async function printSuccess(
  api: ApiClient,
  { stack: name, number, state, steps, restores, notes, notUp, since = [], unconfirmed = [] }: Deployment,
  nameOf: NameOf,
  terminal: Terminal,
  isPast = false,
): Promise<void> {
  const { urls, warnings } = await readStackRoutes(api, name);
  for (const warning of warnings) terminal.warn(warning);
  for (const line of since) terminal.warn(line);
  terminal.print(...notes, ...evidenceLines(steps, nameOf));
  if (notUp)
    throw new UserError(
      [`deployment ${number} of ${name} succeeded, but not all its services were up`, ...notUp].join('\n'),
    );
  const waiting = steps.filter((step) => step.state === 'waiting').map((step) => nameOf(step.name));
  const result =
    state === 'waiting'
      ? `waits for the promotion of ${waiting.join(', ')}`
      : restores !== undefined && since.length === 0
        ? `is back at deployment ${restores}`
        : unconfirmed.length > 0
          ? 'is deployed, but not all of it was seen to work'
          : isPast || since.length > 0
            ? `was up when deployment ${number} ended`
            : 'is up';
  const held = steps.filter(
    ({ action, state }) => state === 'queued' && action !== 'remove' && action !== 'keep',
  );
  if (state === 'waiting' && held.length > 0)
    terminal.print(
      `These follow the promotion: ${held.map((step) => nameOf(step.name)).join(', ')}. To see their outcome, then run: enxame stack status --watch ${name}`,
    );
  if (state === 'waiting' && steps.some(({ action, state }) => action === 'remove' && state === 'queued'))
    terminal.print('Pruning follows the last promotion.');
  terminal.print(`${name} ${result}${urls.length > 0 ? `: ${urls.join(' ')}` : ''}`);
}

/** True if no step explains the failure, as when the gateway does not serve a route. */
export function hasOwnReason({ reason, steps }: Deployment): boolean {
  const awaitsPromotion = steps.some(({ state }) => state === 'waiting');
  const isFine = ({ state, action }: Step): boolean =>
    state === 'done' ||
    state === 'waiting' ||
    (state === 'skipped' && (action === 'remove' || awaitsPromotion));
  return reason !== undefined && steps.every(isFine);
}

/** Prints the causes of the failure with their log lines, the outcome for each service, and one command to run next. */
export async function printFailure(
  api: ApiClient,
  deployment: Deployment,
  nameOf: NameOf,
  terminal: Terminal,
): Promise<void> {
  const { stack, kind, state, notes, undoneBy, causedBy } = deployment;
  const isUndo = kind === 'undo';
  // Keep the cluster's wording for an undo, which reads no Compose file.
  const worded = isUndo ? String : inComposeTerms;
  const steps = deployment.steps.filter(({ kind }) => kind !== 'volume');
  const failedData = deployment.steps.find(({ kind, state }) => kind === 'volume' && state === 'failed');
  if (failedData !== undefined) terminal.print('', failedData.text);
  if ((undoneBy ?? causedBy) !== undefined && hasOwnReason(deployment))
    terminal.print('', inComposeTerms(deployment.reason!));
  let fix: string | undefined;
  for (const { name, state, text } of steps) {
    if (state === 'refused') terminal.print('', inComposeTerms(text));
    if (!['failed', 'rolled-back', 'running'].includes(state)) continue;
    const { lines, advice } = await explain(api, name, worded);
    fix ??= advice;
    terminal.print(
      '',
      `${nameOf(name)}: ${inComposeTerms(text)}`,
      ...lines.filter(Boolean).map((line) => `  ${line}`),
    );
  }
  const group = (title: string, states: Step['state'][], actions?: Step['action'][]): string[] => {
    const names = steps
      .filter(({ state, action }) => states.includes(state) && (actions?.includes(action) ?? true))
      .map(({ name }) => nameOf(name));
    return names.length === 0 ? [] : [`${title}: ${names.join(', ')}`];
  };
  terminal.print(
    '',
    ...group('Failed', ['failed', 'refused']),
    ...group(`Rolled back to the ${isUndo ? 'version from before the undo' : 'previous version'}`, [
      'rolled-back',
    ]),
    ...group('Cancelled', ['cancelled']),
    ...group('Still in progress when --timeout expired', ['running', 'ready']),
    ...group('Still waiting for promotion', ['waiting']),
    ...group('Not started yet', ['queued'], ['create', 'update', 'recreate']),
    ...group('Left as they were', ['skipped'], ['update', 'recreate']),
    ...group('Not created', ['skipped'], ['create']),
    ...group('Deployed', ['done'], ['create', 'update', 'recreate']),
    ...notes,
  );
  // Suggest no command while a deployment or an automatic undo is running, because it would race with that.
  if (state === 'running' || undoneBy !== undefined) return;
  const { items } = await retryDuringOutage(() => api.call('listDeployments', { params: { stack } }));
  const advice = (isUndo ? wayOutOfUndo : undoAdvice)(deployment, items) ?? fix;
  if (advice !== undefined) terminal.print(advice);
  else if (state === 'failed') terminal.print('To see the current problems, run: enxame status');
}

/** The lines suggest no command. `advice` has the one for the most likely fix. */
async function explain(
  api: ApiClient,
  name: string,
  worded: (text: string) => string,
): Promise<{ lines: string[]; advice?: string }> {
  try {
    const answer = await api.call('explainService', { params: { id: name } });
    const causes = answer.causes.map(
      (cause): Cause => ({
        ...cause,
        message: worded(cause.message),
        suggestions: cause.suggestions.flatMap(({ text, command }) =>
          command ? [] : { text: worded(text) },
        ),
      }),
    );
    // The state of the rollout is a result of the failure, not its cause.
    const fix = answer.causes
      .find(({ kind }) => kind !== 'rollout')
      ?.suggestions.find(({ command }) => command);
    return {
      lines: answer.asDeclared ? [] : whyLines({ ...answer, causes }),
      advice: fix ? worded(`${fix.text}: ${fix.command}`) : `To read its log, run: enxame logs ${name}`,
    };
  } catch (error) {
    const isRemoved = error instanceof ApiError && error.status === 404;
    return {
      lines: [
        isRemoved
          ? 'The service has been removed, and its logs with it.'
          : `No details: ${describeError(error)}`,
      ],
    };
  }
}

const anotherVersion = (stack: string): string =>
  `To choose another version for an undo with --to, run: enxame stack history ${stack}`;

/** Undefined if an undo has nothing to take back, or nothing to return to. */
export function undoAdvice(deployment: Deployment, history: readonly Deployment[]): string | undefined {
  const { stack, steps } = deployment;
  const served = history.findLast(({ state }) => state === 'succeeded')?.number;
  // A new service that has failed is stopped already.
  const changes = steps
    .filter(staysChanged)
    .filter(({ action, state, isJob }) => isJob || action !== 'create' || state === 'done');
  if (served === undefined || changes.length === 0) return undefined;
  const withData = dataAdvice(deployment, history);
  // Only the earlier data can take back what a job has done.
  if (withData !== undefined || changes.every(({ isJob }) => isJob)) return withData;
  return history.some(({ state, restores }) => state === 'failed' && restores === served)
    ? `An undo to deployment ${served} has failed before. ${anotherVersion(stack)}`
    : `To return to the last version that succeeded, run: enxame stack undo ${stack}`;
}

/** Names the version that served before an undo that failed. It may not fit the data if that was replaced since. */
export function wayOutOfUndo(undo: Deployment, history: readonly Deployment[]): string | undefined {
  const { stack, number, state, restores } = undo;
  const earlier = history.filter((each) => each.number < number);
  const served = Math.max(0, ...earlier.flatMap((each) => (each.state === 'succeeded' ? each.number : [])));
  const hasData = [undo, ...earlier.filter((each) => each.number > served)].some(
    (each) => each.kind === 'undo' && each.steps.some((step) => step.kind === 'volume'),
  );
  if (state !== 'failed' || served === 0 || hasData) return undefined;
  const originOf = (of: number | undefined): number | undefined => {
    const target = earlier.find((each) => each.number === of)?.restores;
    return target === undefined ? of : originOf(target);
  };
  return originOf(served) === originOf(restores)
    ? anotherVersion(stack)
    : `To return the whole stack to the version from before the undo, run: enxame stack undo ${stack} --to ${served}`;
}
