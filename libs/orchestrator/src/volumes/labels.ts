import { invalidLabel, type LabelGroup } from '#libs/model';
import { volumesLabel } from './tables.js';

export const volumeLabels: LabelGroup = {
  title: 'Volumes',
  page: 'volumes.md',
  labels: [
    {
      name: volumesLabel,
      summary:
        'With `pinned`, a task waits for the node that has its volumes. The task never starts on another node with empty volumes.',
      example: 'pinned',
    },
  ],
  check({ Labels: labels }) {
    const value = labels?.[volumesLabel];
    if (value !== undefined && value !== 'pinned')
      throw invalidLabel(volumesLabel, value, 'the only supported value is "pinned"');
  },
};
