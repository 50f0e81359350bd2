import { label, type LabelGroup } from './label.js';
import { names, oneOf } from './values.js';

/** `enxame deploy` writes these. They are service labels, so changing them does not replace any task. */
export const compose = {
  title: 'Compose projects',
  page: '../deploy/deploy.md',
  labels: {
    aliases: label({
      name: 'enxame.aliases',
      summary:
        'Additional DNS names for the service on all its networks. `enxame deploy` sets this label from `container_name` and `links` in the Compose file.',
      parse: names('host names', /^[\w.-]{1,253}$/, 1_000),
      samples: ['postgres,database'],
      scope: 'service',
      role: 'deployer',
    }),
    restart: label({
      name: 'enxame.restart',
      summary:
        'With `unless-done`, a task whose program exits with code 0 by itself is not restarted. One that is stopped, or goes down with its node, is. `enxame deploy` sets this label on [some services without `restart`](../deploy/deploy.md#safe-defaults).',
      parse: oneOf('unless-done'),
      samples: ['unless-done'],
      scope: 'service',
      role: 'deployer',
    }),
    build: label({
      name: 'enxame.build',
      summary:
        'Set by `enxame deploy`. Records two values: a hash of the build sources, and the digest of the image that was built from them.',
      parse: parseBuild,
      samples: ['HASH@sha256:DIGEST'],
      scope: 'revision',
      role: 'deployer',
    }),
  },
} satisfies LabelGroup;

function parseBuild(text: string): { sourceHash: string; digest: string | undefined } {
  const [sourceHash = '', digest] = text.split('@');
  return { sourceHash, digest };
}
