import type { Retention } from '../volume-backups.js';
import { label, type LabelGroup } from './label.js';
import { duration, expected } from './values.js';

const periods = { '': 'last', h: 'hourly', d: 'daily', w: 'weekly', m: 'monthly', y: 'yearly' } as const;

function retention(text: string): Retention {
  const form = 'counts such as 24h,7d,4w,6m,1y, each unit at most once, or a plain number of latest backups';
  const counts: Retention = {};
  for (const part of text
    .toLowerCase()
    .split(/[\s,]+/)
    .filter(Boolean)) {
    const [, count, unit] = /^(\d{1,4})([hdwmy]?)$/.exec(part) ?? expected(form);
    const period = periods[unit as keyof typeof periods];
    if (period in counts) expected(form);
    counts[period] = Number(count);
  }
  return Object.values(counts).some((count) => count > 0) ? counts : expected('at least one backup to keep');
}

const exclusionsMax = 32;

function paths(text: string): readonly string[] {
  const form = `up to ${exclusionsMax} absolute paths without wildcards or "..", separated by commas, such as /data/cache,/data/tmp`;
  const listed = text.split(',').map((path) => path.trim());
  if (listed.length > exclusionsMax) expected(form);
  return listed.map((path) => {
    const parts = path.split('/').filter((part) => part !== '' && part !== '.');
    if (!path.startsWith('/') || parts.length === 0 || parts.includes('..') || /[*?\p{Cc}]/u.test(path))
      expected(form);
    return `/${parts.join('/')}`;
  });
}

const unlessOff = (text: string): string | undefined =>
  /^(off|never|false)$/i.test(text) ? undefined : text;

/** The schedules are kept as text, like those of the cron labels. The manager parses them. */
export const backup = {
  title: 'Volume backups',
  page: '../operate/volume-backups.md',
  labels: {
    schedule: label({
      name: 'enxame.backup',
      summary:
        "Back up the service's named local volumes on this schedule, written as for `enxame.cron`. It is in UTC unless it starts with `TZ=ZONE`. `off` says that they need no backup.",
      parse: unlessOff,
      samples: ['@hourly', '30 3 * * *'],
    }),
    keep: label({
      name: 'enxame.backup.keep',
      summary:
        'How many hourly (`h`), daily (`d`), weekly (`w`), monthly (`m`) and yearly (`y`) backups to keep. A plain number keeps that many of the latest.',
      parse: retention,
      default: '24h,7d,4w,6m',
      samples: ['7d,12m', '10'],
      needs: 'enxame.backup',
    }),
    command: label({
      name: 'enxame.backup.command',
      summary: 'Run this shell command in the running task, and store its output instead of the files.',
      parse: (text) => (text === '' || text.includes('\0') ? expected('a command such as pg_dumpall') : text),
      samples: ['pg_dumpall -U postgres'],
      isSensitive: true,
    }),
    exclude: label({
      name: 'enxame.backup.exclude',
      summary:
        'Files and directories to leave out, by their paths in the container, separated by commas. A restore does not bring them back.',
      parse: paths,
      samples: ['/data/cache,/data/tmp'],
      needs: 'enxame.backup',
    }),
    maxPauseMs: label({
      name: 'enxame.backup.max-pause',
      summary: 'Fail a backup, or a round of a standby, that would pause the service for longer than this.',
      parse: duration({ min: '1ms', max: '10m' }),
      default: '10s',
      samples: ['30s'],
    }),
    drill: label({
      name: 'enxame.backup.drill',
      summary: 'When to test the latest backup by restoring it to scratch space: a schedule, or `off`.',
      parse: unlessOff,
      default: '@weekly',
      samples: ['@daily', 'off'],
      needs: 'enxame.backup',
    }),
  },
} satisfies LabelGroup;
