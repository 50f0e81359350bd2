import { label, type LabelGroup } from './label.js';
import { names, oneOf } from './values.js';

const hostNames = names('host names', /^[\w.-]{1,253}$/, 1_000);

/** `enxame deploy` writes these. They are service labels, so changing them does not replace any task. */
export const compose = {
  title: 'Compose projects',
  page: '../deploy/deploy.md',
  labels: {
    aliases: label({
      name: 'enxame.aliases',
      summary:
        'Additional DNS names for the service on all its networks. `enxame deploy` sets this label from `container_name` and `links` in the Compose file.',
      parse: hostNames,
      samples: ['postgres,database'],
    }),
    ownNames: label({
      name: 'enxame.own-names',
      summary:
        "Inside each task, these host names lead to that task, so that its health check can call them and its program can listen on them. `enxame deploy` sets the label to the service's name and its `container_name`. With an empty value, a task's calls to its own service are balanced. A change applies when the tasks are next updated.",
      parse: (text) => (text === '' ? [] : hostNames(text)),
      samples: ['web'],
      scope: 'revision',
    }),
    restart: label({
      name: 'enxame.restart',
      summary:
        'With `unless-done`, a task whose program exits with code 0 by itself is not restarted. One that is stopped, or goes down with its node, is. `enxame deploy` sets this label on [some services without `restart`](../deploy/deploy.md#safe-defaults).',
      parse: oneOf('unless-done'),
      samples: ['unless-done'],
    }),
    build: label({
      name: 'enxame.build',
      summary:
        'Set by `enxame deploy`. Records two values: a hash of the build sources, and the digest of the image that was built from them.',
      parse: parseBuild,
      samples: ['HASH@sha256:DIGEST'],
      scope: 'revision',
    }),
  },
} satisfies LabelGroup;

function parseBuild(text: string): { sourceHash: string; digest: string | undefined } {
  const [sourceHash = '', digest] = text.split('@');
  return { sourceHash, digest };
}
