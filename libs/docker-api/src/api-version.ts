/** The range of Engine API versions this server speaks, and the rules of the `/v1.NN` path prefix. */
import { invalidArgument } from '#libs/model';

export const apiVersion = '1.57';
export const apiVersionMin = '1.24';
/**
 * Accepted despite the minimum, because Debian 12's skopeo, buildah and podman use it (containers/image before 5.30).
 * They only load and save images, and those routes have not changed since.
 */
const stillSpoken = '1.22';

type Version = readonly [number, number];

const newest: Version = parseVersion(apiVersion);
const oldest: Version = parseVersion(apiVersionMin);
const prefixPattern = /^\/v(\d{1,4})\.(\d{1,4})(?=\/|$)/;

/**
 * Splits `/v1.45/containers/json` into its version and `/containers/json`. A path without a prefix gets the newest
 * version.
 */
export function splitVersion(path: string): { version: Version; path: string } {
  const match = prefixPattern.exec(path);
  if (match === null) return { version: newest, path };
  const version: Version = [Number(match[1]), Number(match[2])];
  const text = `${version[0]}.${version[1]}`;
  if (compare(version, oldest) < 0 && text !== stillSpoken) {
    throw invalidArgument(
      `client version ${text} is too old. Minimum supported API version is ${apiVersionMin}, please upgrade your client to a newer version`,
    );
  }
  if (compare(version, newest) > 0) {
    throw invalidArgument(
      `client version ${text} is too new. Maximum supported API version is ${apiVersion}`,
    );
  }
  return { version, path: path.slice(match[0].length) || '/' };
}

/** Lowers a later version to 1.52, the last that a node of the previous release accepts. */
export function forEarlierNode(url: string): string {
  return url.replace(/^\/v1\.5[3-7](?=\/)/, '/v1.52');
}

function compare(a: Version, b: Version): number {
  return a[0] - b[0] || a[1] - b[1];
}

function parseVersion(text: string): Version {
  const [major = 0, minor = 0] = text.split('.').map(Number);
  return [major, minor];
}
