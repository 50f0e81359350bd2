/** Formats stacks and deployments as text. Pure. */
import type { Operations } from '#libs/api-client';
import { formatBytes } from '#libs/model';
import { aligned, columns, printable } from '../output.js';
import { shownTime } from '../tokens/tokens.js';
import type { Deployment, Step } from './deployments.js';

type Stack = Operations['listStacks']['response']['items'][number];
type UndoPlan = Operations['planStackUndo']['response'];

const changesShownMax = 8;
const namesShownMax = 8;
const valueLengthMax = 200;

export function shortName(stack: string, name: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

export function progressText(stack: string, { state, text }: Step): string {
  if (state === 'refused') return 'refused';
  return state === 'queued' || state === 'skipped' ? text.replaceAll(` ${stack}_`, ' ') : text;
}

const evidenceTitles = {
  checked: 'Checked',
  visited: 'Visited',
  ran: 'Only ran',
} satisfies Record<NonNullable<Step['evidence']>, string>;

export const checkAdvice = 'To add a check, set a healthcheck or a label such as enxame.check=/health';

/** Says what has shown that each changed service works. */
export function evidenceLines(steps: readonly Step[], nameOf: (name: string) => string): string[] {
  return Object.entries(evidenceTitles).flatMap(([kind, title]) => {
    const names = steps.flatMap(({ name, evidence }) => (evidence === kind ? nameOf(name) : []));
    if (names.length === 0) return [];
    const more = names.splice(namesShownMax).length;
    const line = `${title}: ${names.join(', ')}${more === 0 ? '' : ` and ${more} more`}`;
    return kind === 'ran' ? `${line}. ${checkAdvice}` : line;
  });
}

function stateText({ state, causedBy, trouble }: Pick<Deployment, 'state' | 'causedBy' | 'trouble'>): string {
  const caveat = trouble ? ', but not up now' : '';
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
    step.action,
    step.state.replace('-', ' '),
    step.state === 'refused' ? step.text : progressText(stack, step),
  ]);
  const remarks = [...evidenceLines(steps, (name) => shortName(stack, name)), ...notes];
  return [
    ...aligned(Object.entries(facts).flatMap(([name, value]) => (value ? [[`${name}:`, value]] : []))),
    ...(rows.length === 0 ? [] : ['', ...aligned([['NAME', 'ACTION', 'STATE', 'DETAILS'], ...rows])]),
    ...(warnings.length === 0 ? [] : ['', ...warnings]),
    ...(remarks.length === 0 ? [] : ['', ...remarks.map(printable)]),
    ...(deployment.since
      ? ['', 'Since this deployment:', ...deployment.since.map((line) => `  ${line}`)]
      : []),
  ];
}

const afterChanges = (numbers: readonly number[]): string =>
  `from after deployment${numbers.length > 1 ? 's' : ''} ${numbers.join(', ')}, which may have migrated the data`;

/** Says how to restore the data after a failure. If its own snapshot has later changes, an undo prefers one without. */
export function dataAdvice(
  { stack, snapshot }: Deployment,
  history: readonly Deployment[],
): string | undefined {
  if (snapshot?.dataOf === undefined) return undefined;
  const { dataOf, changedBy } = snapshot;
  const command = `enxame stack undo ${stack} --with-data`;
  return changedBy === undefined ||
    history.some((each) => each.snapshot?.dataOf === dataOf && !each.snapshot.changedBy)
    ? `To return to the last version that succeeded, and to its data, run: ${command}`
    : `The snapshot is ${afterChanges(changedBy)}. To see the choices, run: ${command} --dry-run`;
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
    .map((step) => `${titleOf(stack, step)}: ${actionText(step)}${unappliedText(step)}`);
  // Only a note shows the change of a secret that only a route names.
  if (changes.length === 0) changes.push(...notes);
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
  const lines = columns(changing.map((step) => [titleOf(stack, step), step.action]));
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

function actionText(step: Step): string {
  const { action } = step;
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

/** Says which finished changes a cancelled deployment leaves behind. The interrupted steps tell their own outcomes. */
export function cancelResult(
  { stack, steps, restores, undoneBy }: Pick<Deployment, 'stack' | 'steps' | 'restores' | 'undoneBy'>,
  stopsJobs = false,
): string {
  if (undoneBy !== undefined)
    return `A port, route or volume was changing hands, so the deployment is being undone. To follow that, run: enxame stack status --watch ${stack}`;
  const advice =
    restores === undefined
      ? `To take them back, run: enxame stack undo ${stack}`
      : `To finish the undo, repeat it. To take them back, undo with --to and a number from "enxame stack history ${stack}"`;
  const kept = steps.filter(staysChanged).map(({ action, name }) => `${action} ${name}`);
  const result =
    kept.length === 0 ? 'No change had finished.' : `These changes stay: ${kept.join(', ')}. ${advice}`;
  return stopsJobs && steps.some(({ isJob, state }) => isJob && state === 'cancelled')
    ? `What the stopped job has changed stays, and a database may still finish its last statement.\n${result}`
    : result;
}

/** A step that has gone back is `rolled-back`, not `failed`. */
export const staysChanged = ({ kind, action, state }: Step): boolean =>
  kind !== 'volume' && action !== 'keep' && (state === 'done' || state === 'failed');
