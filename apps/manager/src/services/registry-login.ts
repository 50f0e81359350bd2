/** A revision's login was given for the registry of that revision's image, and never passes to an image from another one. Pure. */
import { parseReference } from '#libs/images/reference';
import type { ClusterView, RegistryAuth, RevisionId, TaskSpec } from '#libs/model';

/** The login that `template` takes over from the first of these revisions that has the same registry. */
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
