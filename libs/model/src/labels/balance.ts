import { label, type LabelGroup } from './label.js';
import { oneOf } from './values.js';

export const balance = {
  title: 'Load balancing',
  page: '../deploy/connections.md',
  labels: {
    mode: label({
      name: 'enxame.balance',
      summary:
        'With `local`, published ports, virtual IPs and the gateway use the tasks on the node that a connection enters, and the others only if that node has no healthy task. With `all`, they use every task.',
      parse: oneOf('all', 'local'),
      default: 'all',
      samples: ['local', 'all'],
    }),
  },
} satisfies LabelGroup;
