/** Keeps a deployment from stopping what serves for a service whose image no node can get. */
import type { ApiClient } from '#libs/api-client';
import { ComposeError, imageNameOf, type Plan } from '#libs/compose';
import { takesOver } from '#libs/compose/changes';
import { countCopies } from './built-copies.js';

/** `unresolved` are the images that no registry has confirmed. */
export async function requireImagesForHandovers(
  api: ApiClient,
  { services, departed }: Plan,
  unresolved: ReadonlySet<string>,
): Promise<void> {
  const changes = services.map(({ live, spec }) => ({ before: live?.Spec, after: spec }));
  const all = [...changes, ...departed.map((before) => ({ before }))];
  for (const [index, { service, action, live }] of services.entries()) {
    const image = imageNameOf(service.spec);
    if (!unresolved.has(image)) continue;
    const stopped =
      action === 'recreate' ? live?.Spec : all.find((each) => takesOver(changes[index]!, each))?.before;
    if (stopped === undefined || (await countCopies(api, image)).copies > 0) continue;
    throw new ComposeError(
      service.at,
      `${stopped.Name} would make way for service ${service.key}, but no connected node has its image ${image}. Nothing was changed. If the nodes can pull it, add --resolve-image never`,
    );
  }
}
