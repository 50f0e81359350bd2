/** Waits out the short delay between a container's exit and the release of its network attachment. */
import type { ClusterStore, NetworkId } from '#libs/model';

/** Resolves when no standalone container is on the network, or after `waitMsMax`. */
export async function containersLeft(
  store: ClusterStore,
  networkId: NetworkId,
  waitMsMax: number,
): Promise<void> {
  const isFree = (): boolean => store.view().attachmentsOfNetwork(networkId).length === 0;
  if (isFree()) return;
  await new Promise<void>((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      unwatch();
      resolve();
    };
    const timer = setTimeout(finish, waitMsMax);
    const unwatch = store.watch(() => {
      if (isFree()) finish();
    });
  });
}
