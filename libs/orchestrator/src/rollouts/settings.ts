/** The `enxame.rollout` labels: their values, and the services that may have them. */
import {
  invalidLabel,
  isEnxameError,
  isJob,
  parseDurationMs,
  remembered,
  type LabelGroup,
  type RolloutProgress,
  type ServiceSpec,
} from '#libs/model';
import { hasWritableData } from '../task-data.js';

export const rolloutsFeature = 'rollouts';

export interface RolloutSettings {
  /** Absent: a rolling update as in Swarm. */
  strategy?: RolloutProgress['strategy'];
  steps: number[];
  stepTimeMs: number;
  /** By how much the new version's share of errors may exceed the old one's, from 0 to 1. */
  maxErrors: number;
  isManual: boolean;
  /** Absent: the rollout waits for ever. */
  deadlineMs?: number;
}

const strategyLabel = 'enxame.rollout';
const stepsMax = 20;
const defaults = { steps: '10,50', 'step-time': '1m', 'max-errors': '1%', promote: 'auto', deadline: '10m' };
/** Blue-green: no traffic while the new tasks are tested, then all of it while the old ones stand by. */
const blueGreenSteps = [0, 100];
const unset: RolloutSettings = parseSettings({});

/** Labels that were stored before they had a meaning may be invalid. Such a service is updated as in Swarm. */
export const rolloutSettings = remembered(({ Labels = {} }: Readonly<ServiceSpec>): RolloutSettings => {
  if (Labels[strategyLabel] === undefined && Labels[`${strategyLabel}.deadline`] === undefined) return unset;
  try {
    return parseSettings(Labels);
  } catch (error) {
    if (isEnxameError(error)) return unset;
    throw error;
  }
});

function parseSettings(labels: Readonly<Record<string, string>>): RolloutSettings {
  const read = <T>(key: keyof typeof defaults, parse: (text: string) => T | undefined, rule: string): T => {
    const name = `${strategyLabel}.${key}`;
    const text = labels[name] ?? defaults[key];
    const value = parse(text.trim());
    if (value === undefined) throw invalidLabel(name, text, rule);
    return value;
  };
  const strategy = labels[strategyLabel]?.trim();
  if (strategy !== undefined && strategy !== 'canary' && strategy !== 'blue-green')
    throw invalidLabel(strategyLabel, strategy, 'must be "canary" or "blue-green"');
  const steps = read(
    'steps',
    parseSteps,
    `must be a list of up to ${stepsMax} whole percentages from 1 to 100 in increasing order, such as 10,50`,
  );
  const timeRule = 'must be a duration of at least 1s, such as 30s or 10m';
  const deadlineMs = read('deadline', parseTime, timeRule);
  return {
    strategy,
    steps: strategy === 'blue-green' ? blueGreenSteps : steps,
    stepTimeMs: read('step-time', parseTime, timeRule),
    maxErrors: read('max-errors', parseShare, 'must be a percentage from 0% to 100%, such as 1% or 0.5%'),
    isManual: read('promote', parsePromotion, 'must be "auto" or "manual"'),
    ...((strategy ?? labels[`${strategyLabel}.deadline`]) === undefined ? {} : { deadlineMs }),
  };
}

function parseSteps(text: string): number[] | undefined {
  const steps = text.split(',', stepsMax + 1).map((part) => Number(/^(\d{1,3})%?$/.exec(part.trim())?.[1]));
  const areValid = steps.every((percent, at) => percent > (steps[at - 1] ?? 0) && percent <= 100);
  return areValid && steps.length <= stepsMax ? steps : undefined;
}

function parseTime(text: string): number | undefined {
  const ms = parseDurationMs(text);
  return ms !== undefined && ms >= 1_000 ? ms : undefined;
}

/** The percent sign is required: `0.05` could mean 5% or 0.05%. */
function parseShare(text: string): number | undefined {
  const percent = text === '0' ? 0 : Number(/^(\d{1,3}(?:\.\d{1,6})?) ?%$/.exec(text)?.[1]);
  return percent <= 100 ? percent / 100 : undefined;
}

function parsePromotion(text: string): boolean | undefined {
  return text === 'manual' || text === 'auto' ? text === 'manual' : undefined;
}

/** Why two versions of this service cannot run side by side. Undefined if they can. */
export function sideBySideRefusal(spec: Readonly<ServiceSpec>): string | undefined {
  if (isJob(spec)) return 'a job cannot use a rollout strategy, because every update runs the job again';
  if (hasWritableData(spec.TaskTemplate) && spec.UpdateConfig?.Order !== 'start-first')
    return 'the old and the new version would write to the same mount at the same time. Make the mount read-only, or set --update-order start-first if both versions can safely write to it';
  if (spec.Mode?.Global && spec.EndpointSpec?.Ports?.some(({ PublishMode }) => PublishMode === 'host'))
    return 'the old and the new task of a global service cannot share a port that is published in host mode';
  return undefined;
}

export const rolloutLabels: LabelGroup = {
  title: 'Rollouts',
  page: 'rollouts.md',
  feature: rolloutsFeature,
  labels: [
    {
      name: strategyLabel,
      summary:
        'Run the new version alongside the old one, and roll back if the new version fails. `canary` shifts traffic in steps. `blue-green` starts a full second set of tasks, then switches all traffic at once.',
      example: 'canary',
    },
    {
      name: `${strategyLabel}.steps`,
      summary: 'The percentage of traffic that the new version receives at each canary step.',
      example: '5,25,50',
      default: defaults.steps,
    },
    {
      name: `${strategyLabel}.step-time`,
      summary:
        'How long each canary step lasts. A blue-green rollout waits this long before it switches traffic, and again before it stops the old tasks.',
      example: '5m',
      default: defaults['step-time'],
    },
    {
      name: `${strategyLabel}.max-errors`,
      summary:
        "Roll back if the new version's rate of 5xx responses is more than this many percentage points above the old version's rate.",
      example: '0.5%',
      default: defaults['max-errors'],
    },
    {
      name: `${strategyLabel}.promote`,
      summary:
        'With `manual`, the rollout waits until you run `enxame rollout promote`. A canary rollout waits after its last step, and a blue-green rollout waits before it switches traffic.',
      example: 'manual',
      default: defaults.promote,
    },
    {
      name: `${strategyLabel}.deadline`,
      summary: `An update fails if no new task starts for this long. The default applies only to services with the \`${strategyLabel}\` label. Other services have no deadline unless you set one.`,
      example: '2m',
      default: defaults.deadline,
    },
  ],
  check(spec) {
    const { strategy } = parseSettings(spec.Labels ?? {});
    const refusal = strategy && sideBySideRefusal(spec);
    if (refusal) throw invalidLabel(strategyLabel, strategy, refusal);
  },
  warnings(spec) {
    const { strategy } = rolloutSettings(spec);
    const ignored = {
      canary: [],
      'blue-green': ['steps'],
      none: ['steps', 'step-time', 'max-errors', 'promote'],
    };
    return ignored[strategy ?? 'none']
      .map((key) => `${strategyLabel}.${key}`)
      .filter((name) => spec.Labels?.[name] !== undefined)
      .map((name) => `label ${name} has no effect without ${strategyLabel}=canary`);
  },
};
