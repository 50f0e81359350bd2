/** Tells whether other machines may see the files below a path of this machine. */
import { readFileSync, realpathSync } from 'node:fs';

const networkTypes =
  /^(nfs4?|cifs|smb3|ceph|9p|virtiofs|lustre|gfs2|ocfs2|fuse\.(sshfs|glusterfs|ceph-fuse|rclone|s3fs|juicefs))$/;

export function isOnNetwork(path: string): boolean {
  try {
    return hasNetworkMount(readFileSync('/proc/self/mounts', 'utf8'), realpathSync(path));
  } catch {
    // A task cannot mount a path that does not exist either.
    return false;
  }
}

/** Mounts below the path count too, because a bind mount includes them. */
export function hasNetworkMount(mounts: string, path: string): boolean {
  const contains = (outer: string, inner: string): boolean =>
    `${inner}/`.startsWith(outer.replace(/\/?$/, '/'));
  return mounts.split('\n').some((line) => {
    const [, escaped = '', type = ''] = line.split(' ');
    const point = escaped.replace(/\\([0-7]{3})/g, (_, octal: string) =>
      String.fromCodePoint(parseInt(octal, 8)),
    );
    return networkTypes.test(type) && (contains(point, path) || contains(path, point));
  });
}
