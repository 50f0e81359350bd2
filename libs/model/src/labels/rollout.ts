import { label, type LabelGroup } from './label.js';
import { duration, expected, oneOf } from './values.js';

const stepsMax = 20;

export const rollout = {
  title: 'Rollouts',
  page: '../deploy/rollouts.md',
  labels: {
    strategy: label({
      name: 'enxame.rollout',
      summary:
        'Run the new version alongside the old one, and roll back if the new version fails. `canary` shifts traffic in steps. `blue-green` starts a full second set of tasks, then switches all traffic at once.',
      parse: oneOf('canary', 'blue-green'),
      samples: ['canary', 'blue-green'],
      onRollback: 'keep',
    }),
    steps: label({
      name: 'enxame.rollout.steps',
      summary: 'The percentage of traffic that the new version receives at each canary step.',
      parse: parseSteps,
      default: '10,50',
      samples: ['5,25,50', '50', '20,100'],
      onRollback: 'keep',
      needs: 'enxame.rollout',
    }),
    stepTimeMs: label({
      name: 'enxame.rollout.step-time',
      summary:
        'How long each canary step lasts. A blue-green rollout waits this long before it switches traffic, and again before it stops the old tasks.',
      parse: duration({ min: '1s' }),
      default: '1m',
      samples: ['5m', '2s', '10s'],
      onRollback: 'keep',
      needs: 'enxame.rollout',
    }),
    maxErrors: label({
      name: 'enxame.rollout.max-errors',
      summary:
        "A release fails if its share of requests with a 5xx status or no answer is more than this many percentage points above the old version's. The default is 1% with the label `enxame.rollout`.",
      parse: parseShare,
      default: '20%',
      samples: ['0.5%', '0', '10%'],
      onRollback: 'keep',
    }),
    promote: label({
      name: 'enxame.rollout.promote',
      summary:
        'With `manual`, the rollout waits until you run `enxame rollout promote`. A canary rollout waits after its last step, and a blue-green rollout waits before it switches traffic.',
      parse: oneOf('auto', 'manual'),
      default: 'auto',
      samples: ['manual', 'auto'],
      onRollback: 'keep',
      needs: 'enxame.rollout',
    }),
    deadlineMs: label({
      name: 'enxame.rollout.deadline',
      summary:
        'An update fails if no new task starts for this long. The default applies in a deployment, and with the label `enxame.rollout`. Other updates have no deadline unless you set one. A task that fails its check gets a minute instead.',
      parse: duration({ min: '1s' }),
      default: '10m',
      samples: ['2m', '30s'],
      onRollback: 'keep',
    }),
  },
} satisfies LabelGroup;

function parseSteps(text: string): number[] {
  const steps = text.split(',', stepsMax + 1).map((part) => Number(/^(\d{1,3})%?$/.exec(part.trim())?.[1]));
  const areValid = steps.every((percent, at) => percent > (steps[at - 1] ?? 0) && percent <= 100);
  return areValid && steps.length <= stepsMax
    ? steps
    : expected(
        `a list of up to ${stepsMax} whole percentages from 1 to 100 in increasing order, such as 10,50`,
      );
}

/** From 0 to 1. The percent sign is required: `0.05` could mean 5% or 0.05%. */
function parseShare(text: string): number {
  const percent = text === '0' ? 0 : Number(/^(\d{1,3}(?:\.\d{1,6})?) ?%$/.exec(text)?.[1]);
  return percent <= 100 ? percent / 100 : expected('a percentage from 0% to 100%, such as 1% or 0.5%');
}
