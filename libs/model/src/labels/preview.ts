import { label, type LabelGroup } from './label.js';
import { flag, oneOf } from './values.js';

export const preview = {
  title: 'Previews',
  page: '../deploy/previews.md',
  labels: {
    presence: label({
      name: 'enxame.preview',
      summary: 'With `skip`, previews leave the service out, and get no copy of its volumes.',
      parse: oneOf('skip'),
      samples: ['skip'],
    }),
    data: label({
      name: 'enxame.preview.data',
      summary: "With `empty`, previews get no copy of the service's volumes.",
      parse: oneOf('copy', 'empty'),
      default: 'copy',
      samples: ['empty'],
    }),
    isScrub: label({
      name: 'enxame.preview.scrub',
      summary:
        "Makes the service a job that must succeed before another one gets a preview's data. It never runs outside a preview.",
      parse: flag,
      default: 'false',
      samples: ['true'],
    }),
  },
} satisfies LabelGroup;
