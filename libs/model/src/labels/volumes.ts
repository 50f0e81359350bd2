import { label, type LabelGroup } from './label.js';
import { flag, names, oneOf } from './values.js';

export const volumes = {
  title: 'Volumes',
  page: '../deploy/volumes.md',
  labels: {
    policy: label({
      name: 'enxame.volumes',
      summary:
        "`pinned` gives each of the service's local volumes one node: every task that mounts the volume runs there or waits. `per-node` gives this service a separate directory on each node, and lets a sole replica start elsewhere without its data.",
      parse: oneOf('pinned', 'per-node'),
      samples: ['pinned', 'per-node'],
    }),
    together: label({
      name: 'enxame.volumes.together',
      summary:
        "Volumes that must get the same node as this service's, because a service that is created later mounts both. `enxame deploy` sets it.",
      parse: names('volume names', /^[a-zA-Z0-9][\w.-]*$/, 256),
      samples: ['shop_db,shop_uploads'],
      needs: 'enxame.volumes',
    }),
    isExclusive: label({
      name: 'enxame.volumes.exclusive',
      summary:
        'With `true`, every directory that the service writes to has one writer: tasks are updated stop-first, and a second replica, another writer and canary or blue-green rollouts are refused. Without the label, that holds for well-known database directories. `false` allows sharing.',
      parse: flag,
      samples: ['true'],
    }),
    stopsFirst: label({
      name: 'enxame.volumes.stop-first',
      summary:
        "Updates a task stop-first if it writes to a mount or its image's `VOLUME`, even with the order start-first. `enxame deploy` sets it when it chooses that order.",
      parse: flag,
      default: 'false',
      samples: ['true'],
    }),
    takesSnapshot: label({
      name: 'enxame.snapshot',
      summary:
        'On any service of a stack: each `enxame deploy` that changes the stack first takes a snapshot of its pinned volumes, as with `--snapshot`.',
      parse: flag,
      default: 'false',
      samples: ['true'],
    }),
  },
} satisfies LabelGroup;
