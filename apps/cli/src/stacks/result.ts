/** Prints the result of a deployment. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { describeError } from '#libs/model';
import { inComposeTerms } from '../deploy/compose-advice.js';
import type { Terminal } from '../deploy/terminal.js';
import { retryDuringOutage } from '../retry-outage.js';
import { whyLines } from '../why/why.js';
import type { Deployment, Step } from './deployments.js';
import { dataAdvice, isAboutDigests, isAboutMigrations, undoResult } from './stack-lines.js';
import { readStackRoutes } from './stack-routes.js';

type NameOf = (name: string) => string;

export async function printSuccess(
  api: ApiClient,
  { stack: name, number, state, steps, restores, kind, notes, since = [], unconfirmed = [] }: Deployment,
  nameOf: NameOf,
  terminal: Terminal,
  isPast = false,
): Promise<void> {
  const { urls, warnings } = await readStackRoutes(api, name);
  for (const warning of warnings) terminal.warn(warning);
  for (const line of since) terminal.warn(line);
  // For an undo, print only the notes that qualify its result. The plan has already shown the others.
  terminal.print(
    ...notes.filter(
      (note) =>
        kind !== 'undo' ||
        /^(The replaced data|Requests failed)/.test(note) ||
        isAboutDigests(note) ||
        isAboutMigrations(note) ||
        unconfirmed.includes(note),
    ),
  );
  const waiting = steps.filter((step) => step.state === 'waiting').map((step) => nameOf(step.name));
  const wasUp = `was up when deployment ${number} ended`;
  const result =
    state === 'waiting'
      ? `waits for the promotion of ${waiting.join(', ')}`
      : since.length > 0
        ? wasUp
        : restores === undefined
          ? unconfirmed.length > 0
            ? 'is running, but not all its ports are confirmed'
            : upResult(steps, notes)
          : withFailedRequests(undoResult({ restores, notes }), steps);
  const held = steps.filter(
    ({ action, state }) => state === 'queued' && action !== 'remove' && action !== 'keep',
  );
  if (state === 'waiting' && held.length > 0)
    terminal.print(
      `These follow the promotion: ${held.map((step) => nameOf(step.name)).join(', ')}. To see their outcome, then run: enxame stack status --watch ${name}`,
    );
  if (state === 'waiting' && steps.some(({ action, state }) => action === 'remove' && state === 'queued'))
    terminal.print('Pruning follows the last promotion.');
  const keepsOld = since.length === 0 && steps.some(({ text }) => text.includes('the old version stays on'));
  const line = keepsOld
    ? qualified(result.replace('is up', 'is running'), 'some nodes keep the old version')
    : isPast && result === 'is up'
      ? wasUp
      : result;
  terminal.print(`${name} ${line}${urls.length > 0 ? `: ${urls.join(' ')}` : ''}`);
}

const hasFailedRequests = (steps: readonly Step[]): boolean =>
  steps.some(({ warnings }) =>
    warnings?.some((each) => /(got|gets) (a [45]xx status|endless redirects)|got no answer/.test(each)),
  );

/** The cluster only warns of some failures, but a stack that has them is not called up. */
const withFailedRequests = (text: string, steps: readonly Step[]): string =>
  hasFailedRequests(steps) ? qualified(text, 'recent requests have failed') : text;

const qualified = (text: string, doubt: string): string =>
  `${text}, ${text.includes(', but ') ? 'and' : 'but'} ${doubt}`;

function upResult(steps: readonly Step[], notes: readonly string[]): string {
  if (notes.some((note) => note.startsWith('Not in this deployment')))
    return 'is deployed, but not all its services are up';
  const services = steps.filter(({ kind, action }) => kind === 'service' && action !== 'remove');
  if (services.length > 0 && services.every(({ text }) => text.startsWith('untried')))
    return 'is deployed, but runs no task';
  const warnings = steps.flatMap((step) => step.warnings ?? []).join('\n');
  if (warnings.includes('stays stopped, because')) return 'is deployed, but not all its services are up';
  if (hasFailedRequests(steps)) return 'is running, but recent requests have failed';
  if (warnings.includes('stopped reporting its requests'))
    return 'is running, but not all its requests are known';
  if (warnings.includes('GET / gets no answer')) return 'is running, but has not answered a request';
  if (/it runs \d+ of \d+ replicas|replicas keep crashing/.test(warnings))
    return 'is running, but not with all its replicas';
  if (/although .* (declared|declares it) exclusive/.test(warnings))
    return 'is running, but its tasks may share an exclusive volume';
  if (warnings.includes('runs have all failed'))
    return 'is running, but the recent runs of a job have failed';
  return services.length > 0 && services.every(({ text }) => /^(scheduled|untried)/.test(text))
    ? 'is scheduled, but this deployment has tried none of its jobs'
    : 'is up';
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

/** Prints the causes of the failure with their log lines, then the outcome for each service. */
export async function printFailure(
  api: ApiClient,
  deployment: Deployment,
  nameOf: NameOf,
  terminal: Terminal,
): Promise<void> {
  const { stack, notes, snapshot } = deployment;
  const isUndo = deployment.kind === 'undo';
  const steps = deployment.steps.filter(({ kind }) => kind !== 'volume');
  const failedData = deployment.steps.find(({ kind, state }) => kind === 'volume' && state === 'failed');
  if (failedData !== undefined) terminal.print('', failedData.text);
  if ((deployment.undoneBy ?? deployment.causedBy) !== undefined && hasOwnReason(deployment))
    terminal.print('', inComposeTerms(deployment.reason!));
  for (const { name, state, text } of steps) {
    if (state === 'refused') terminal.print('', inComposeTerms(text));
    if (!['failing', 'failed', 'rolled-back', 'running'].includes(state)) continue;
    // Suggest no commands if an automatic undo has started, because they would race with it. An undo reads no Compose
    // file, so advice on that file would not help it.
    const shown = (cause: Cause): Cause =>
      deployment.undoneBy !== undefined
        ? { ...cause, suggestions: [] }
        : isUndo
          ? cause
          : withComposeAdvice(cause);
    const lines = await api.call('explainService', { params: { id: name } }).then(
      (answer) => (answer.asDeclared ? [] : whyLines({ ...answer, causes: answer.causes.map(shown) })),
      (error: unknown) => [
        error instanceof ApiError && error.status === 404
          ? 'The service has been removed, and its logs with it.'
          : `No details: ${describeError(error)}`,
      ],
    );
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
  const { items } = await retryDuringOutage(() => api.call('listDeployments', { params: { stack } }));
  const hasReturned = ({ name: id }: Step): Promise<boolean> =>
    api.call('explainService', { params: { id } }).then(
      ({ causes }) => !causes.some(({ message }) => /being rolled back|rollback is paused/.test(message)),
      () => false,
    );
  const isBack = (
    await Promise.all(steps.filter(({ state }) => state === 'rolled-back').map(hasReturned))
  ).every(Boolean);
  const isDeclined = notes.some((note) => /^Nothing (else )?was undone.* migrated/.test(note));
  const isUnchanged =
    steps.every(({ action }) => action === 'keep') &&
    !notes.some((note) => note.endsWith('gets new content.'));
  const isRemoved = await wasRemoved(api, deployment);
  const canUndo =
    !isRemoved &&
    deployment.kind === 'deploy' &&
    deployment.state !== 'running' &&
    deployment.undoneBy === undefined &&
    failedData === undefined &&
    !(
      deployment.reason?.includes('No service was changed, because') && items.at(-2)?.state === 'succeeded'
    ) &&
    items.some(({ state }) => state === 'succeeded');
  terminal.print(
    '',
    ...group('Failed', ['failing', 'failed', 'refused']),
    ...group(
      `${isBack ? 'Rolled' : 'Being rolled'} back to the ${isUndo ? 'version from before the undo' : 'previous version'}`,
      ['rolled-back'],
    ),
    ...group('Cancelled', ['cancelled']),
    ...group('Still in progress when --timeout expired', ['running', 'ready']),
    ...group('Still waiting for promotion', ['waiting']),
    ...group('Not started yet', ['queued'], ['create', 'update', 'recreate']),
    ...group('Left as they were', ['skipped'], ['update', 'recreate']),
    ...group('Not created', ['skipped'], ['create']),
    ...group('Deployed', ['done'], ['create', 'update', 'recreate']),
    ...(isRemoved
      ? [`The stack ${stack} was removed meanwhile. To bring it back, deploy it again.`]
      : wayOutOfUndo(deployment, items)),
    ...notes,
    ...(canUndo
      ? [isDeclined ? 'Deploy a version that fits the migrated data.' : undoAdvice(stack, items, isUnchanged)]
      : []),
    ...(canUndo ? dataAdvice(deployment, items) : []),
    ...(snapshot !== undefined && snapshot.dataOf === undefined && deployment.state !== 'running'
      ? [
          `No undo can restore the snapshot, because no earlier deployment has succeeded. To return to its data, export and import the volumes that "enxame stack history ${stack}" lists. The oldest are from before the first failure.`,
        ]
      : []),
  );
}

/** A removed stack loses its history, so no undo can be advised. */
async function wasRemoved(api: ApiClient, { stack, steps }: Deployment): Promise<boolean> {
  if (!steps.some(({ text }) => text.endsWith('by somebody else'))) return false;
  const { items } = await retryDuringOutage(() => api.call('listStacks', {}));
  return !items.some(({ name, services }) => name === stack && services > 0);
}

type Cause = Operations['explainService']['response']['causes'][number];

function withComposeAdvice(cause: Cause): Cause {
  const suggestions = cause.suggestions.map(({ text, command }) => ({
    text: inComposeTerms(text),
    command: command && inComposeTerms(command),
  }));
  return { ...cause, message: inComposeTerms(cause.message), suggestions };
}

const anotherVersion = (stack: string): string =>
  `To try another version from "enxame stack history ${stack}", run: enxame stack undo ${stack} --to NUMBER`;

export function undoAdvice(
  stack: string,
  history: readonly Pick<Deployment, 'number' | 'state' | 'restores' | 'reason' | 'hasFailedLater'>[],
  isUnchanged = false,
): string {
  const served = history.findLast(({ state }) => state === 'succeeded')?.number;
  const working = history.findLast(
    ({ state, hasFailedLater }) => state === 'succeeded' && !hasFailedLater,
  )?.number;
  if (working !== undefined && working !== served)
    return `Deployment ${served} was the last to succeed, but its version has failed since. To go further back, run: enxame stack undo ${stack} --to ${working}`;
  if (
    history.some(
      ({ number, reason }) => number > (served ?? Infinity) && reason?.includes('as before this deployment'),
    )
  )
    return `Deployment ${served} was the last to succeed, but its requests have failed too. ${anotherVersion(stack)}`;
  if (isUnchanged && history.at(-2)?.number === served)
    return `This deployment changed nothing, so an undo would take back deployment ${served} too. To see its plan, run: enxame stack undo ${stack} --dry-run`;
  return history.some(({ state, restores }) => state === 'failed' && restores === served)
    ? `Deployment ${served} was the last to succeed, but an undo to it has failed. ${anotherVersion(stack)}`
    : `To return to the last version that succeeded, run: enxame stack undo ${stack}`;
}

/** Names the version that served before an undo that failed. It may not fit the data if that was replaced since. */
export function wayOutOfUndo(undo: Deployment, history: readonly Deployment[]): string[] {
  const { stack, number, kind, state, restores } = undo;
  if (kind !== 'undo' || state !== 'failed' || undo.undoneBy !== undefined) return [];
  const earlier = history.filter((each) => each.number < number);
  const served = Math.max(0, ...earlier.flatMap((each) => (each.state === 'succeeded' ? each.number : [])));
  const hasData = [undo, ...earlier.filter((each) => each.number > served)].some(
    (each) => each.kind === 'undo' && each.steps.some((step) => step.kind === 'volume'),
  );
  if (served === 0 || hasData) return [];
  const originOf = (of: number | undefined): number | undefined => {
    const target = earlier.find((each) => each.number === of)?.restores;
    return target === undefined ? of : originOf(target);
  };
  const isSameVersion = originOf(served) === originOf(restores);
  if (isSameVersion && undo.notes.some((note) => note.includes('The data stays migrated')))
    return ['If this version does not fit the migrated data, deploy one that does.'];
  const isWayBack = earlier.some((each) => each.number === restores && each.state !== 'succeeded');
  return isSameVersion || isWayBack || earlier.some((each) => each.number === served && each.hasFailedLater)
    ? [anotherVersion(stack)]
    : [
        `To return the whole stack to the version from before the undo, run: enxame stack undo ${stack} --to ${served}`,
      ];
}
