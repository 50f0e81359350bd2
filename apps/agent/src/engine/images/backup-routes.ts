/** The route that the leader calls on each node when it backs up the images that are in no registry. */
import type { Route } from '#libs/docker-api';
import type { ImageStore } from '#libs/images';
import { heldImagesPath, invalidArgument, type HeldImage } from '#libs/model';

export function heldImagesRoute(images: Pick<ImageStore, 'resolve'>): Route {
  return {
    method: 'POST',
    path: heldImagesPath,
    async handler(request, response) {
      const references = await request.json();
      if (!Array.isArray(references)) throw invalidArgument('the body must be a list of image names');
      const held = references.map(String).flatMap((reference): HeldImage[] => {
        const name = images.resolve(reference);
        if (name === undefined) return [];
        return [
          {
            reference,
            digest: name.digest,
            isInRegistry: name.origin === 'registry',
            namedAtMs: name.namedAtMs ?? 0,
          },
        ];
      });
      response.json(200, held);
    },
  };
}
