import { label, type LabelGroup } from './label.js';
import { duration } from './values.js';

const interval = duration({ min: '1s', max: '24h' });

export const standby = {
  title: 'Standby copies',
  page: '../deploy/standby.md',
  feature: 'volume-standbys',
  labels: {
    intervalMs: label({
      name: 'enxame.standby',
      summary:
        "Pins the service's named local volumes, and keeps a copy of them on another node that is at most this old. `off` keeps none.",
      parse: (text) => (/^(off|false)$/i.test(text) ? undefined : interval(text)),
      samples: ['1m', '15m'],
      scope: 'service',
      role: 'deployer',
    }),
  },
} satisfies LabelGroup;
