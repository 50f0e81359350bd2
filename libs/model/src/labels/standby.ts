import { label, type LabelGroup } from './label.js';
import { duration, oneOf } from './values.js';

const interval = duration({ min: '1s', max: '24h' });

export const standby = {
  title: 'Standby copies',
  page: '../deploy/standby.md',
  labels: {
    intervalMs: label({
      name: 'enxame.standby',
      summary:
        "Pins the service's named local volumes, and keeps a copy of them on another node that is at most this old. `off` keeps none.",
      parse: (text) => (/^(off|false)$/i.test(text) ? undefined : interval(text)),
      samples: ['1m', '15m'],
    }),
    failover: label({
      name: 'enxame.failover',
      summary:
        'With `auto`, the standby takes over by itself when the node is lost, and the latest writes are lost. Needs three managers.',
      parse: oneOf('manual', 'auto'),
      default: 'manual',
      samples: ['auto', 'manual'],
    }),
    maxLossMs: label({
      name: 'enxame.failover.max-loss',
      summary: 'An older copy does not take over by itself.',
      parse: duration({ min: '1m' }),
      default: '5m',
      samples: ['30m', '1h'],
      needs: 'enxame.failover',
    }),
  },
} satisfies LabelGroup;
