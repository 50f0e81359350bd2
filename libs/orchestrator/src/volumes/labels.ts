import { invalidLabel, type LabelGroup } from '#libs/model';
import { volumesLabel } from './tables.js';

export const volumeLabels: LabelGroup = {
  title: 'Volumes',
  page: 'volumes.md',
  labels: [
    {
      name: volumesLabel,
      summary:
        'With `pinned`, a task runs only on the node that has its volumes. If that node is unavailable, the task waits instead of starting with empty volumes on another node.',
      example: 'pinned',
    },
  ],
  check({ Labels: labels }) {
    const value = labels?.[volumesLabel];
    if (value !== undefined && value !== 'pinned')
      throw invalidLabel(volumesLabel, value, 'the only supported value is "pinned"');
  },
};
