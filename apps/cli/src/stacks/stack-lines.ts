/** Formats stacks and deployments as text. Pure. */
import type { Operations } from '#libs/api-client';
import { formatBytes } from '#libs/model';
import { aligned, columns, printable } from '../output.js';
import { shownTime } from '../tokens/tokens.js';
import type { Deployment, Step } from './deployments.js';

type Stack = Operations['listStacks']['response']['items'][number];
type UndoPlan = Operations['planStackUndo']['response'];

const changesShownMax = 8;
const valueLengthMax = 200;

export function shortName(stack: string, name: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

export function progressText(stack: string, { state, text }: Step): string {
  if (state === 'refused') return 'refused';
  return state === 'queued' || state === 'skipped' ? text.replaceAll(` ${stack}_`, ' ') : text;
}

/** What an undo that succeeded has achieved, as the end of a sentence about the stack. */
export function undoResult({ restores, notes }: Pick<Deployment, 'restores' | 'notes'>): string {
  if (notes.some((note) => note.includes('Only the proven versions')))
    return `is back at the versions that had proven themselves by the end of deployment ${restores}`;
  return notes.some(isAboutDigests)
    ? `has the specs of deployment ${restores} again, but perhaps not its images`
    : `is back at deployment ${restores}${notes.some(isAboutMigrations) ? ', but its data may have later migrations' : ''}`;
}

export const isAboutMigrations = (note: string): boolean =>
  /^The data of deployment \d+ still has|so the data may not fit deployment/.test(note);

export const isAboutDigests = (note: string): boolean => note.startsWith('No digest was recorded');

/**
 * Returns `stop` for a service that an undo stops instead of removing it, because it has anonymous volumes. The API
 * reports that step as `remove`, so only the notes show the difference.
 */
function actionOf({ kind, name, action }: Step, notes: readonly string[]): string {
  const isStopped = notes.some((note) => note.startsWith(`Service ${name} is stopped instead of removed`));
  return kind === 'service' && action === 'remove' && isStopped ? 'stop' : action;
}

function stateText({
  state,
  causedBy,
  trouble,
  hasFailedLater,
}: Pick<Deployment, 'state' | 'causedBy' | 'trouble' | 'hasFailedLater'>): string {
  const caveat = trouble ? ', but not up now' : hasFailedLater ? ', but found failing' : '';
  const text = state === 'waiting' ? 'waiting for promotion' : state + caveat;
  return causedBy === undefined ? text : `${text} (undo after ${causedBy} failed)`;
}

export function stackListLines(stacks: readonly Stack[]): string[] {
  return aligned([
    ['NAME', 'SERVICES', 'DEPLOYMENT', 'STATE', 'TIME (UTC)', 'AUTHOR'],
    ...stacks.map(({ name, services, deployment: last }) => [
      name,
      String(services),
      ...(last ? [String(last.number), stateText(last), shownTime(last.startedAt), last.author] : ['-']),
    ]),
  ]);
}

export function statusLines(deployment: Deployment): string[] {
  const { stack, number, restores, reason, author, message, commit, startedAt, steps, notes } = deployment;
  const facts = {
    Deployment: `${number} of ${stack}${restores === undefined ? '' : `, an undo to deployment ${restores}`}`,
    State: stateText(deployment),
    Reason: reason ?? deployment.trouble,
    Author: author,
    Started: `${shownTime(startedAt)} UTC`,
    Message: message,
    Commit: commit,
    Snapshot: deployment.snapshot && snapshotText(deployment.snapshot),
  };
  const warnings = steps.flatMap((step) =>
    step.warnings.map((warning) => printable(`! ${titleOf(stack, step)}: ${warning}`)),
  );
  const rows = steps.map((step) => [
    titleOf(stack, step),
    actionOf(step, notes),
    step.state.replace('-', ' '),
    step.state === 'refused' ? step.text : progressText(stack, step),
  ]);
  return [
    ...aligned(Object.entries(facts).flatMap(([name, value]) => (value ? [[`${name}:`, value]] : []))),
    ...(rows.length === 0 ? [] : ['', ...aligned([['NAME', 'ACTION', 'STATE', 'DETAILS'], ...rows])]),
    ...(warnings.length === 0 ? [] : ['', ...warnings]),
    ...(notes.length === 0 ? [] : ['', ...notes.map(printable)]),
    ...(deployment.since
      ? ['', 'Since this deployment:', ...deployment.since.map((line) => `  ${line}`)]
      : []),
  ];
}

const afterChanges = (numbers: readonly number[]): string =>
  `from after deployment${numbers.length > 1 ? 's' : ''} ${numbers.join(', ')}, which may have migrated the data`;

/** Says how to restore the data after a failure. If its own snapshot has later changes, an undo prefers one without. */
export function dataAdvice({ stack, snapshot }: Deployment, history: readonly Deployment[]): string[] {
  if (snapshot?.dataOf === undefined) return [];
  const { dataOf, changedBy } = snapshot;
  const command = `enxame stack undo ${stack} --with-data`;
  // The advice before this one skips a release that has failed since its success.
  const working = history.findLast(({ state, hasFailedLater }) => state === 'succeeded' && !hasFailedLater);
  if (
    working !== undefined &&
    history.some(({ number, hasFailedLater }) => number === dataOf && hasFailedLater)
  )
    return history.some((each) => each.snapshot?.dataOf === working.number)
      ? [`To bring its data back too, run: ${command} --to ${working.number}`]
      : [];
  return changedBy === undefined ||
    history.some((each) => each.snapshot?.dataOf === dataOf && !each.snapshot.changedBy)
    ? [`To bring its data back too, run: ${command}`]
    : [`The snapshot is ${afterChanges(changedBy)}. To see the choices, run: ${command} --dry-run`];
}

function snapshotText({ takenAt, dataOf, changedBy, copies }: NonNullable<Deployment['snapshot']>): string {
  const content = changedBy ? afterChanges(changedBy) : dataOf && `the data of deployment ${dataOf}`;
  const sizes = copies.map(({ name, node, sizeBytes }) => `${name} on ${node} (${formatBytes(sizeBytes)})`);
  return `${shownTime(takenAt)} UTC${content ? `, ${content}` : ''}: ${sizes.join(', ')}`;
}

export function historyLines(history: readonly Deployment[]): string[] {
  const rows = history.flatMap((deployment) => {
    const { number, startedAt, author, commit } = deployment;
    const [first = '', ...rest] = summaryOf(deployment);
    const short = commit?.replace(/^(\w{8})\w+/, '$1') ?? '-';
    return [
      [String(number), shownTime(startedAt), author, short, stateText(deployment), first],
      ...rest.map((line) => ['', '', '', '', '', line]),
    ];
  });
  const reasons = history.flatMap(({ number, reason }) =>
    reason ? printable(`Deployment ${number}: ${reason}`) : [],
  );
  const snapshots = history.flatMap(({ snapshot }) => (snapshot ? `  ${snapshotText(snapshot)}` : []));
  return [
    ...aligned([['DEPLOYMENT', 'TIME (UTC)', 'AUTHOR', 'COMMIT', 'STATE', 'CHANGES'], ...rows]),
    ...(reasons.length === 0 ? [] : ['', ...reasons]),
    ...(snapshots.length === 0 ? [] : ['', 'Snapshots:', ...snapshots]),
  ];
}

const unapplied: Partial<Record<Step['state'], string>> = {
  skipped: ', skipped',
  refused: ', refused',
  'rolled-back': ', rolled back',
};

/** A service that has failed may still have been changed, but a volume has not. */
const unappliedText = ({ kind, state }: Step): string =>
  kind === 'volume' && (state === 'failed' || state === 'cancelled')
    ? `, ${state}`
    : (unapplied[state] ?? '');

function summaryOf({ stack, kind, restores, message, steps, notes }: Deployment): string[] {
  if (kind === 'existing') return ['the stack as it was found before the next deployment'];
  const changes = steps
    .filter((step) => step.action !== 'keep' || step.changes.length > 0)
    .map((step) => `${titleOf(stack, step)}: ${actionText(step, notes)}${unappliedText(step)}`);
  // No step shows a change of a secret that only a route names.
  const renewed = notes.flatMap(
    (note) => /^The (secret \S+) gets (new|its earlier) content/.exec(note)?.[1] ?? [],
  );
  const unlisted = renewed.filter((secret) => !steps.some(({ kind, name }) => `${kind} ${name}` === secret));
  changes.push(...(changes.length === 0 ? renewed : unlisted).map((secret) => `${secret}: update`));
  const more = changes.splice(changesShownMax).length;
  return [
    ...(message ? [`"${message}"`] : []),
    ...(restores === undefined ? [] : [`undo to deployment ${restores}`]),
    ...(changes.length === 0 ? ['no changes'] : changes),
    ...(more === 0 ? [] : [`and ${more} more (see --json)`]),
  ];
}

export function undoPlanLines({ target, steps, notes, consequences = [], stops }: UndoPlan): string[] {
  const { stack, number, startedAt, author, message } = target;
  const changing = steps.filter(({ action }) => action !== 'keep');
  const lines = columns(changing.map((step) => [titleOf(stack, step), actionOf(step, notes)]));
  return [
    `${stack}: back to deployment ${number} of ${shownTime(startedAt)} UTC by ${author}${message ? ` (${message})` : ''}`,
    ...changing.flatMap(({ changes }, index) => [lines[index]!, ...changes.map(changeLine)]),
    ...notes.map((note) => (consequences.includes(note) ? `! ${note}` : note)),
    ...(stops.length === 0
      ? []
      : [
          `These services stop while the data is replaced: ${stops.map((name) => shortName(stack, name)).join(', ')}.`,
        ]),
    ...(steps.some(({ kind }) => kind === 'volume')
      ? ['The replaced data is kept in new volumes on the same nodes.']
      : []),
  ];
}

function titleOf(stack: string, { kind, name }: Step): string {
  return kind === 'service' ? shortName(stack, name) : `${kind} ${name}`;
}

function actionText(step: Step, notes: readonly string[]): string {
  const action = actionOf(step, notes);
  const fields = step.changes.map(({ field }) => field);
  if (fields.length > 5) fields.splice(4, Infinity, `${fields.length - 4} more`);
  return fields.length === 0 ? action : `${action === 'keep' ? 'update' : action} (${fields.join(', ')})`;
}

export function changeLine({ field, change, before, after, overwrites }: Step['changes'][number]): string {
  const values = [before, after].flatMap((value) =>
    value === undefined
      ? []
      : value.length > valueLengthMax
        ? `${value.slice(0, valueLengthMax)}...`
        : value || '""',
  );
  const sign = { added: '+', removed: '-', changed: '~' }[change];
  const note = overwrites ? ' (overwrites a change that was made outside a deployment)' : '';
  return `      ${sign} ${field}${values.length > 0 ? `: ${values.join(' -> ')}` : ''}${note}`;
}

/** Says what a cancelled deployment leaves behind. */
export function cancelResult({
  stack,
  steps,
  restores,
  undoneBy,
  since,
}: Pick<Deployment, 'stack' | 'steps' | 'restores' | 'undoneBy' | 'since'>): string {
  if (undoneBy !== undefined)
    return `A port, route or volume was changing hands, so the deployment is being undone. To follow that, run: enxame stack status --watch ${stack}`;
  const advice =
    restores === undefined
      ? `To take them back, run: enxame stack undo ${stack}`
      : `To finish the undo, repeat it. To take them back, undo with --to and a number from "enxame stack history ${stack}"`;
  const kept = steps.filter(staysChanged).map(({ action, name }) => `${action} ${name}`);
  const none = since ? 'Once the rollbacks succeed, no service stays changed.' : 'No service stays changed.';
  const result = kept.length === 0 ? none : `These changes stay: ${kept.join(', ')}. ${advice}`;
  return steps.some(({ text }) => text.endsWith('stopped and removed'))
    ? `What the stopped job has changed stays, and a database may still finish its last statement.\n${result}`
    : result;
}

/** A step that was cancelled or has failed says so if its change is gone. */
function staysChanged({ kind, action, state, text }: Step): boolean {
  if (kind === 'volume' || action === 'keep' || text === 'not removed') return false;
  if (state !== 'cancelled' && state !== 'failed') return state === 'done';
  if (text.includes('the update is rolled back')) return false;
  return action === 'recreate' || !/, and was removed$|stopped and removed$/.test(text);
}
