/** What managers, agents and the CLI agree on about the HTTPS API that accepts tokens. */
export const publicApiPort = 7443;

export interface PublicApiConfig {
  /** Absent: all addresses. */
  address?: string;
  port?: number;
  /** Also serve plain HTTP on this port of 127.0.0.1, so that a browser needs no certificate. For local clusters. */
  loopbackPort?: number;
  /** Further host names and addresses for the certificate that the cluster's CA issues. */
  names?: string[];
  /** PEM files to serve instead of that certificate. */
  tls?: { certificate: string; key: string };
}

/** A label on a volume mount. The node refuses the mount if its existing volume has a plugin or driver options. */
export const plainVolumeLabel = 'com.enxame.plain-volume';

/** In the query of a deployer's `POST /build`: a `BuildConfinement` as JSON. */
export const confinedBuildParameter = 'enxame-confined';

/** The Dockerfile gets no access to the node's network, to others' cache mounts or to other stacks' images. */
export interface BuildConfinement {
  /** The token's name. */
  token: string;
  scope?: StackScope;
}

export interface StackScope {
  /** The stacks that a token is limited to. */
  own: readonly string[];
  /** All stacks in the cluster, including those in `own`. */
  known: readonly string[];
}

/** The longest match counts: `shop_eu_data` belongs to `shop_eu` if there is such a stack, else to `shop`. */
export function stackOfName(name: string, { known }: StackScope): string | undefined {
  return known.filter((stack) => name.startsWith(`${stack}_`)).sort((a, b) => b.length - a.length)[0];
}

/** Returns `shop_web` for `registry.example.com:5000/team/shop_web:2@sha256:...`. */
export function imageBaseName(image: string): string {
  const [name = ''] = image.split('@');
  return name.slice(name.lastIndexOf('/') + 1).replace(/:.*/s, '');
}

/**
 * Why a token with this scope may not run the image or build on it. Refuses other stacks' images, and all image IDs.
 */
export function imageRefusal(image: string, scope: StackScope): string | undefined {
  if (/^(sha256:)?[0-9a-f]+$/.test(image))
    return `${image} is an image ID, so Enxame cannot check which stack owns the image: refer to the image by name and tag`;
  const owner = stackOfName(imageBaseName(image), scope);
  return owner === undefined || scope.own.includes(owner)
    ? undefined
    : `image ${image} belongs to stack ${owner}`;
}
