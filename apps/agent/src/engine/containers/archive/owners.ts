/** Maps owners of files between a container and the node, where the container has a user namespace. */
import { invalidArgument } from '#libs/model';
import { idInContainer, idOnNode, type UserNamespace } from '#libs/runtime';

export interface Owner {
  uid: number;
  gid: number;
}

/** The kernel's overflow id, for ids that a user namespace does not map. */
const nobody = 65_534;

export function ownerInContainer({ uid, gid }: Owner, users: UserNamespace | undefined): Owner {
  if (users === undefined) return { uid, gid };
  return { uid: idInContainer(users.uids, uid) ?? nobody, gid: idInContainer(users.gids, gid) ?? nobody };
}

/** Throws `invalid-argument` if the container's user namespace does not map the owner. */
export function ownerOnNode(owner: Owner, users: UserNamespace | undefined): Owner {
  if (users === undefined) return owner;
  const [uid, gid] = [idOnNode(users.uids, owner.uid), idOnNode(users.gids, owner.gid)];
  if (uid !== undefined && gid !== undefined) return { uid, gid };
  throw invalidArgument(
    `cannot set the file owner to ${owner.uid}:${owner.gid}: the container's user namespace has no mapping for that user or group`,
  );
}
