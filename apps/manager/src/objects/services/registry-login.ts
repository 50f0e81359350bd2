/**
 * A revision's login is for the registry of that revision's image, and is never reused for an image from another
 * registry. Pure.
 */
import { parseReference } from '#libs/images/reference';
import type { ClusterView, RegistryAuth, RevisionId, TaskSpec } from '#libs/model';

/** Returns the login that `template` inherits from the first of these revisions that uses the same registry. */
export function inheritedLogin(
  view: ClusterView,
  template: TaskSpec,
  from: readonly (RevisionId | undefined)[],
): { auth?: RegistryAuth; warnings: string[] } {
  const revisions = from.flatMap((id) => (id && view.revisions.get(id)) ?? []);
  const registry = registryOf(template);
  const auth = revisions.find(({ taskTemplate }) => registryOf(taskTemplate) === registry)?.registryAuth;
  const [replaced] = revisions;
  if (auth !== undefined || replaced?.registryAuth === undefined) return { auth, warnings: [] };
  return {
    warnings: [
      `the stored login is for ${registryOf(replaced.taskTemplate)} and will not be sent to ${registry}. If the image needs a login, update the service with --with-registry-auth`,
    ],
  };
}

function registryOf({ ContainerSpec: container, PluginSpec: plugin }: TaskSpec): string {
  return parseReference(container?.Image ?? plugin?.remote ?? '').domain;
}
