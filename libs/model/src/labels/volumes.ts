import { label, type LabelGroup } from './label.js';
import { oneOf } from './values.js';

export const volumes = {
  title: 'Volumes',
  page: 'volumes.md',
  labels: {
    policy: label({
      name: 'enxame.volumes',
      summary:
        'With `pinned`, a task runs only on the node that has its volumes. If that node is unavailable, the task waits instead of starting with empty volumes on another node.',
      parse: oneOf('pinned'),
      samples: ['pinned'],
      scope: 'service',
      role: 'deployer',
    }),
  },
} satisfies LabelGroup;
