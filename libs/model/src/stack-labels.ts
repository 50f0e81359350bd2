/** Service labels that `enxame deploy` writes. They are labels so that changing them replaces no task. */
import type { ServiceSpec } from './docker-spec.js';
import { invalidLabel, type LabelGroup } from './labels.js';

export const aliasesLabel = 'enxame.aliases';
export const buildLabel = 'enxame.build';

export function labelAliasesOf({ Labels: labels }: Pick<ServiceSpec, 'Labels'>): string[] {
  return labels?.[aliasesLabel]?.split(',').map((alias) => alias.trim()) ?? [];
}

export const stackLabels: LabelGroup = {
  title: 'Compose projects',
  page: 'deploy.md',
  labels: [
    {
      name: aliasesLabel,
      summary:
        'Additional DNS names for the service on all its networks. `enxame deploy` sets this label from `container_name` and `links` in the Compose file.',
      example: 'postgres,database',
    },
    {
      name: buildLabel,
      summary:
        'Set by `enxame deploy`. Records two values: a hash of the build sources, and the digest of the image that was built from them.',
      example: 'HASH@sha256:DIGEST',
    },
  ],
  check(spec) {
    if (labelAliasesOf(spec).some((alias) => !/^[\w.-]{1,253}$/.test(alias)))
      throw invalidLabel(
        aliasesLabel,
        spec.Labels?.[aliasesLabel] ?? '',
        'expected host names separated by commas',
      );
  },
};
