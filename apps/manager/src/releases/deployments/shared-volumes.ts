/** Services that are deployed together share their volumes on purpose, as a migration does with its database. Pure. */
import { mountedDataOf } from '#libs/compose/changes';
import { secondWriterWarning } from '#libs/model';
import type { Deployment } from './deployment-table.js';

/** Leaves out the warnings that service `second` may replace a writer that the deployment keeps. */
export function withoutSharingWarnings(
  { content, steps }: Pick<Deployment, 'content' | 'steps'>,
  second: string,
  warnings: readonly string[],
): string[] {
  if (warnings.length === 0) return [];
  // The content also has the services that the deployment leaves alone, such as one from before a rename.
  const services = content.services.filter(({ spec }) =>
    steps.some(({ kind, name, action }) => kind === 'service' && name === spec.Name && action !== 'remove'),
  );
  return warnings.filter(
    (warning) =>
      !services.some(({ spec }) =>
        mountedDataOf(spec).some(
          ({ name: volume }) => warning === secondWriterWarning({ volume, first: spec.Name, second }),
        ),
      ),
  );
}
