/** Cron expressions in the dialect of swarm-cronjob, which is that of robfig/cron v3 with optional seconds, and in that of crontab. */
import { invalidArgument, parseDurationMs, suggestion } from '#libs/model';
import { nextWallTime, type Calendar } from './calendar.js';
import { TimeZone } from './time-zone.js';

export type CronSchedule = { zone: TimeZone } & ({ everyMs: number } | { calendar: Calendar });

interface FieldRule {
  name: string;
  min: number;
  max: number;
  /** Names for the values, starting at `min`. Each may be shortened to three letters or more. */
  words?: readonly string[];
  /** Another number for `min`: Sunday is both 0 and 7. */
  alias?: number;
}

const expressionLengthMax = 500;
const everyMsMax = 3650 * 86_400_000;

const fieldRules: readonly FieldRule[] = [
  { name: 'second', min: 0, max: 59 },
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day of month', min: 1, max: 31 },
  {
    name: 'month',
    min: 1,
    max: 12,
    words: 'january february march april may june july august september october november december'.split(' '),
  },
  {
    name: 'day of week',
    min: 0,
    max: 6,
    alias: 7,
    words: 'sunday monday tuesday wednesday thursday friday saturday'.split(' '),
  },
];

const descriptors = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
]);

/** A `CRON_TZ=` or `TZ=` prefix overrides `defaultZone`. Throws `invalid-argument` with the reason. */
export function parseSchedule(text: string, defaultZone = 'UTC'): CronSchedule {
  if (text.length > expressionLengthMax)
    throw invalidArgument(`the schedule is longer than ${expressionLengthMax} characters`);
  // In a compose file's list of labels, the quotes of `- enxame.cron="0 3 * * *"` are part of the value.
  const words = text
    .trim()
    .replace(/^(["'])(.*)\1$/s, '$2')
    .split(/\s+/)
    .filter(Boolean);
  const prefix = /^(?:CRON_)?TZ=(.*)$/.exec(words[0] ?? '')?.[1];
  if (prefix !== undefined) words.shift();
  const zone = TimeZone.named(prefix ?? defaultZone);
  const first = words[0]?.toLowerCase() ?? '';
  if (first === '@reboot')
    throw invalidArgument(
      '@reboot is not supported, because a cluster does not boot as a whole. To run a job once, use --mode replicated-job without a schedule',
    );
  if (first === '@every') return { zone, everyMs: parseInterval(words.slice(1).join(' ')) };
  if (!first.startsWith('@')) return { zone, calendar: parseCalendar(words) };
  const meaning = descriptors.get(first);
  if (meaning === undefined)
    throw invalidArgument(`unknown schedule ${first}${suggestion(first, [...descriptors.keys(), '@every'])}`);
  if (words.length > 1)
    throw invalidArgument(`${first} must be the whole schedule: remove the text after it`);
  return { zone, calendar: parseCalendar(meaning.split(' ')) };
}

function parseInterval(text: string): number {
  const ms = parseDurationMs(text);
  if (ms === undefined || ms < 1000 || ms > everyMsMax)
    throw invalidArgument('@every needs a duration from 1s to 3650d, such as "@every 1h30m"');
  return ms - (ms % 1000);
}

function parseCalendar(words: readonly string[]): Calendar {
  if (words.length !== 5 && words.length !== 6) {
    throw invalidArgument(
      `expected 5 fields (minute, hour, day of month, month, day of week) or 6 with seconds first, but found ${words.length}`,
    );
  }
  const texts = words.length === 5 ? ['0', ...words] : words;
  const values = (index: number): Set<number> => parseField(texts[index]!, fieldRules[index]!);
  const isStar = (index: number): boolean =>
    texts[index]!.split(',').some((part) => /^[*?](\/0*1)?$/.test(part));
  const calendar: Calendar = {
    seconds: values(0),
    minutes: values(1),
    hours: values(2),
    days: values(3),
    months: values(4),
    weekdays: values(5),
    eitherDay: !isStar(3) && !isStar(5),
  };
  if (calendar.eitherDay && [3, 5].some((index) => texts[index]!.startsWith('*')))
    calendar.differsFromCrontab = true;
  if (nextWallTime(calendar, 0) === undefined)
    throw invalidArgument('the day of month does not exist in any of the selected months');
  return calendar;
}

function parseField(text: string, rule: FieldRule): Set<number> {
  const values = new Set<number>();
  // robfig/cron ignores a stray comma.
  const parts = text.split(',').filter(Boolean);
  for (const part of parts.length === 0 ? [text] : parts) {
    const [, from, to, stepText] =
      /^(?:[*?]|(\w+)(?:-(\w+))?)(?:\/(\d+))?$/.exec(part) ??
      refuse(rule, part, 'use *, a value, a range such as 1-5, or a step such as */5');
    const step = Number(stepText ?? 1);
    const first = from === undefined ? rule.min : parseValue(from, rule);
    const isSingle = from !== undefined && stepText === undefined;
    const end = to === undefined ? (isSingle ? first : Math.max(first, rule.max)) : parseValue(to, rule);
    const last = end === rule.min && first > end ? (rule.alias ?? end) : end;
    if (step === 0) refuse(rule, part, 'the step must be at least 1');
    if (first > last) refuse(rule, part, 'a range cannot wrap around; use two ranges separated by a comma');
    for (let value = first; value <= last; value += step) values.add(value === rule.alias ? rule.min : value);
  }
  return values;
}

function parseValue(text: string, rule: FieldRule): number {
  const { min, words = [] } = rule;
  const max = rule.alias ?? rule.max;
  const isMeant = (word: string): boolean => text.length >= 3 && word.startsWith(text.toLowerCase());
  const value = /^\d+$/.test(text) ? Number(text) : min + words.findIndex(isMeant);
  if (value >= min && value <= max) return value;
  const names = words.length === 0 ? '' : ` or from ${words[0]?.slice(0, 3)} to ${words.at(-1)?.slice(0, 3)}`;
  return refuse(rule, text, `it must be from ${min} to ${max}${names}`);
}

function refuse({ name }: FieldRule, text: string, reason: string): never {
  throw invalidArgument(`invalid ${name} "${text}": ${reason}`);
}
