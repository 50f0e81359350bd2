import { label, type LabelGroup } from './label.js';
import { flag, names, oneOf } from './values.js';

export const volumes = {
  title: 'Volumes',
  page: '../deploy/volumes.md',
  labels: {
    policy: label({
      name: 'enxame.volumes',
      summary:
        "`pinned` gives each of the service's local volumes one node: every task that mounts the volume runs there or waits. `per-node` gives this service a separate directory on each node.",
      parse: oneOf('pinned', 'per-node'),
      samples: ['pinned', 'per-node'],
      scope: 'service',
      role: 'deployer',
    }),
    together: label({
      name: 'enxame.volumes.together',
      summary:
        "Volumes that must get the same node as this service's, because a service that is created later mounts both. `enxame deploy` sets it.",
      parse: names('volume names', /^[a-zA-Z0-9][\w.-]*$/, 256),
      samples: ['shop_db,shop_uploads'],
      scope: 'service',
      role: 'deployer',
      needs: 'enxame.volumes',
    }),
    isExclusive: label({
      name: 'enxame.volumes.exclusive',
      summary:
        "Updates a task stop-first if it writes to any volume, host path or image `VOLUME`, even with the order start-first. Refuses canary and blue-green rollouts for it, scaling a pinned volume's sole writer up, and a writer that is added later. `enxame deploy` sets it when it chooses that order for a rolling update.",
      parse: flag,
      default: 'false',
      samples: ['true'],
      scope: 'service',
      role: 'deployer',
    }),
    takesSnapshot: label({
      name: 'enxame.snapshot',
      summary:
        'On any service of a stack: each `enxame deploy` that changes the stack first takes a snapshot of its pinned volumes, as with `--snapshot`.',
      parse: flag,
      default: 'false',
      samples: ['true'],
      scope: 'service',
      role: 'deployer',
    }),
  },
} satisfies LabelGroup;
