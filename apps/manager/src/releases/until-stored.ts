import type { ClusterStore } from '#libs/model';

/** Resolves once `isOver`, which is checked after every change of the store, or after `waitMs`. */
export function untilStored(store: ClusterStore, waitMs: number, isOver: () => boolean): Promise<void> {
  return new Promise((resolve) => {
    if (waitMs === 0 || isOver()) return resolve();
    const end = (): void => {
      clearTimeout(timer);
      unwatch();
      resolve();
    };
    const timer = setTimeout(end, waitMs).unref();
    const unwatch = store.watch(() => {
      if (isOver()) end();
    });
  });
}
