import { serviceNamePattern } from '../defaults.js';
import { label, type LabelGroup } from './label.js';
import { names, oneOf } from './values.js';

const serviceNames = names('service names', serviceNamePattern, 20);

export const placement = {
  title: 'Placement',
  page: '../deploy/placement.md',
  labels: {
    strategy: label({
      name: 'enxame.placement',
      summary:
        '`spread` distributes the tasks evenly across the nodes. `pack` puts each task on the fullest node that still has room for it.',
      parse: oneOf('spread', 'pack'),
      default: 'spread',
      samples: ['pack', 'spread'],
    }),
    near: label({
      name: 'enxame.near',
      summary: 'Place tasks only on nodes that have a task from every listed service.',
      parse: serviceNames,
      samples: ['cache', 'db'],
    }),
    apart: label({
      name: 'enxame.apart',
      summary: 'Never place tasks on a node that has a task from any of the listed services.',
      parse: serviceNames,
      samples: ['db,search', 'cache'],
    }),
  },
} satisfies LabelGroup;
