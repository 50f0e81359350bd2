/** Chooses the names under which Enxame finds the images of migrated services and containers. Pure. */
import type { Image } from './facts.js';

/**
 * Names the images that have no tag. Swarm pulls `nginx:1@sha256:...`, which leaves the image with only a digest, and
 * image archives carry no digests. Such an image gets its tag (`nginx:1`), or a unique name if that tag is taken.
 */
export class ImageNames {
  /** The additional names given to images, with each image's ID in dockerd. */
  readonly given: { id: string; name: string }[] = [];
  readonly #images: readonly Image[];
  readonly #owners: Map<string, string>;

  constructor(images: readonly Image[]) {
    this.#images = images;
    this.#owners = new Map(images.flatMap(({ Id, RepoTags }) => tagsOf(RepoTags).map((tag) => [tag, Id])));
  }

  /** Finds an image by `id` if given, as for a container, and otherwise by its reference, as for a service. */
  find(reference: string, id?: string): Image | undefined {
    const [named = '', digest] = reference.split('@');
    return this.#images.find((image) => {
      if (id !== undefined) return image.Id === id;
      if (digest === undefined) return tagsOf(image.RepoTags).includes(familiar(tagged(named)));
      const repository = familiar(named.replace(/:[^/:]+$/, ''));
      return (image.RepoDigests ?? []).includes(`${repository}@${digest}`);
    });
  }

  /**
   * Returns the image's reference in Enxame. An image that dockerd lacks keeps its reference and is pulled from its
   * registry.
   */
  nameFor(reference: string, id?: string): string {
    const image = this.find(reference, id);
    if (image === undefined) return reference;
    const short = image.Id.replace('sha256:', '').slice(0, 12);
    const [named = ''] = reference.split('@');
    const isId = /^(sha256:[0-9a-f]+|[0-9a-f]{12,64})$/.test(named);
    const wanted = isId ? `migrated:${short}` : familiar(tagged(named));
    const isFree = [undefined, image.Id].includes(this.#owners.get(wanted));
    const name = isFree ? wanted : `${wanted}-${short}`;
    if (this.#owners.get(name) === undefined) this.given.push({ id: image.Id, name });
    this.#owners.set(name, image.Id);
    return name;
  }
}

function tagged(name: string): string {
  return /:[^/]+$/.test(name) ? name : `${name}:latest`;
}

/** Returns the short form of an image name, as engines list it. */
function familiar(name: string): string {
  return name.replace(/^docker\.io\//, '').replace(/^library\//, '');
}

export function tagsOf(tags: string[] | null): string[] {
  return (tags ?? []).filter((tag) => tag !== '<none>:<none>');
}
