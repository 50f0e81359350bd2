/** Formats a rollout and a service's history as text. Pure. */
import type { Operations } from '#libs/api-client';
import { aligned, printable } from '../output.js';
import { checkAdvice } from '../stacks/stack-lines.js';
import { shownTime } from '../tokens/tokens.js';

export type Rollout = Operations['getRollout']['response'];
export type RolloutRecord = Operations['getRolloutRecord']['response'];
type Step = Rollout['steps'][number];
type Entry = Operations['listServiceHistory']['response']['entries'][number];

const valueLengthMax = 60;
const changesShownMax = 8;

export function progressLine({ message, updatedTasks, oldTasks }: Rollout): string {
  return printable(`${message} [tasks: ${updatedTasks} updated, ${oldTasks} old]`);
}

export function outcomeLine({ id, to, state, reason }: RolloutRecord): string {
  const outcome = state === 'superseded' ? 'replaced by a later change' : state.replace('-', ' ');
  return printable(`Rollout ${id} (revision ${to}): ${outcome}${reason ? `: ${reason}` : ''}`);
}

export function rolloutLines(rollout: Rollout, nowMs: number): string[] {
  const { service, number, restores, state, message, percent, steps, currentStep, stepEndsAt } = rollout;
  const { record } = rollout;
  // The service's `state` cannot express an untried rollout, or the failure of one that had no update to pause.
  const isUnpaused = record.state === 'failed' && (record.kind === 'create' || record.kind === 'check');
  const shownState = record.state === 'untried' || isUnpaused ? record.state : state;
  const left = stepEndsAt && `, ${Math.max(0, Math.ceil((Date.parse(stepEndsAt) - nowMs) / 1000))}s left`;
  const rows = [
    ...steps.map((step) => stepRow(step, verdictWords[step.verdict])),
    ...(currentStep === undefined
      ? []
      : [stepRow(currentStep, rollout.undecided ? 'waiting for more requests' : `in progress${left ?? ''}`)]),
  ];
  const head = ['TRAFFIC', 'ERRORS (NEW)', 'ERRORS (OLD)', 'P95 (NEW)', 'P95 (OLD)', 'VERDICT'];
  return [
    ...aligned([
      [
        'Service:',
        `${service}, revision ${number}${restores === undefined ? '' : ` (same as revision ${restores})`}`,
      ],
      ['Rollout:', record.id],
      ['State:', shownState.replace('-', ' ')],
      ['Message:', printable(message)],
      ...(record.evidence ? [['Evidence:', evidenceWords[record.evidence]]] : []),
      ...(record.failedTask?.error ? [['Error:', printable(record.failedTask.error)]] : []),
      ...(record.unconfirmed ?? []).map((doubt) => ['Not confirmed:', printable(doubt)]),
      ['Tasks:', `${rollout.updatedTasks} updated, ${rollout.oldTasks} old`],
      ...(percent === undefined ? [] : [['Traffic:', `${percent}% to the new version`]]),
      ...(rollout.key
        ? [['To try it:', `curl -H 'Enxame-Version: new' -H 'Enxame-Key: ${rollout.key}' URL`]]
        : []),
    ]),
    ...(rows.length === 0 ? [] : ['', ...aligned([head, ...rows])]),
    ...(state === 'waiting'
      ? ['', `Run "enxame rollout promote ${service}" or "enxame rollout abort ${service}".`]
      : []),
  ];
}

const evidenceWords = {
  checked: 'checked',
  visited: 'visited',
  ran: `only ran. ${checkAdvice}`,
} satisfies Record<NonNullable<RolloutRecord['evidence']>, string>;

const verdictWords = {
  pass: 'pass',
  fail: 'fail',
  'too-little-traffic': 'too little traffic; passed on task health alone',
} satisfies Record<Step['verdict'], string>;

function stepRow(step: Step, verdict: string): string[] {
  const sides = [step.new, step.old];
  return [
    `${step.percent}%`,
    ...sides.map(({ errors, requests }) => `${errors}/${requests}`),
    ...sides.map(({ p95Ms }) => (p95Ms === undefined ? '-' : `${p95Ms}ms`)),
    verdict,
  ];
}

export function historyLines(entries: readonly Entry[]): string[] {
  const rows = entries.flatMap((entry) => {
    const { number, time, author = '-', outcome } = entry;
    const [first = '', ...rest] = changesOf(entry).map(printable);
    return [
      [String(number), shownTime(time), printable(author), outcome.replace('-', ' '), first],
      ...rest.map((change) => ['', '', '', '', change]),
    ];
  });
  const reasons = entries.flatMap(({ number, reason }) =>
    reason ? printable(`Revision ${number}: ${reason}`) : [],
  );
  return [
    ...aligned([['REVISION', 'TIME (UTC)', 'AUTHOR', 'OUTCOME', 'CHANGES'], ...rows]),
    ...(reasons.length === 0 ? [] : ['', ...reasons]),
  ];
}

function changesOf({ differences, restores, image }: Entry): string[] {
  if (restores !== undefined) return [`back to revision ${restores}`];
  if (differences.length === 0) return image === undefined ? [] : [`Image: ${shortened(image)}`];
  if (differences.length === 1 && differences[0]!.field === 'ForceUpdate') return ['Restart'];
  const changes = differences.slice(0, changesShownMax).map(({ field, before, after }) => {
    if (before === undefined) return `+ ${field}: ${shortened(after ?? '')}`;
    return after === undefined ? `- ${field}` : `${field}: ${shortened(before)} -> ${shortened(after)}`;
  });
  const more = differences.length - changes.length;
  return more === 0 ? changes : [...changes, `and ${more} more (see --json)`];
}

function shortened(value: string): string {
  const text = value.replace(/(@sha256:\w{12})\w{52}$/, '$1');
  return text.length > valueLengthMax ? `${text.slice(0, valueLengthMax)}...` : text;
}
