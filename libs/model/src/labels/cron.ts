import { label, type LabelGroup } from './label.js';
import { duration, oneOf } from './values.js';

export const overlapPolicies = ['skip', 'allow', 'replace'] as const;

/** The schedule and its zone stay text here, because their meaning depends on a time zone database. `readCron` resolves them. */
export const cron = {
  title: 'Cron',
  page: '../deploy/cron.md',
  labels: {
    schedule: label({
      name: 'enxame.cron',
      summary:
        'Run the service on this schedule instead of continuously. Accepts five cron fields, six fields (seconds first), or a shorthand such as `@daily` or `@every 90s`. With `@manual`, it runs only with `enxame cron run`.',
      parse: String,
      samples: ['30 3 * * *', '@every 20s', '* * * * *'],
    }),
    timezone: label({
      name: 'enxame.cron.timezone',
      summary: 'The time zone of the schedule.',
      parse: String,
      default: 'UTC',
      samples: ['Europe/Lisbon', 'UTC'],
      needs: 'enxame.cron',
    }),
    timeoutMs: label({
      name: 'enxame.cron.timeout',
      summary: 'Stop a run that takes longer than this, and record it as failed.',
      parse: duration({ min: '1s' }),
      samples: ['30m', '15s'],
      needs: 'enxame.cron',
    }),
    overlap: label({
      name: 'enxame.cron.overlap',
      summary:
        'What to do if the previous run is still in progress: `skip` the new run, `allow` both, or `replace` the previous run.',
      parse: oneOf(...overlapPolicies),
      default: 'skip',
      samples: ['replace', 'skip', 'allow'],
      needs: 'enxame.cron',
    }),
  },
} satisfies LabelGroup;
