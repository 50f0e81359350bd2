/**
 * Builds a leader's in-memory state from the store in small steps, so that the leader of a large cluster keeps sending
 * heartbeats and serving requests. It starts from one view of the store, and then replays each later change with that
 * change's view.
 */
import { inTimeSlices } from '#libs/concurrency';
import type { ClusterStore, ClusterView, StoreEvent } from '#libs/model';

export interface Derivation {
  /** Builds the initial state. Each iteration processes a few objects. */
  begin(view: ClusterView): Iterable<unknown>;
  /** `view` shows the store after the event. */
  follow(event: StoreEvent, view: ClusterView): void;
}

/**
 * Resolves when the state has caught up with the store, and keeps it up to date from then on. Returns a function that
 * stops the updates. Returns undefined if `lost` aborts first, in which case the partial state must be discarded.
 */
export async function deriveInParts(
  store: Pick<ClusterStore, 'view' | 'watch'>,
  derivation: Derivation,
  lost: AbortSignal,
): Promise<(() => void) | undefined> {
  const missed: { event: StoreEvent; view: ClusterView }[] = [];
  let isReady = false;
  const unwatch = store.watch((event) => {
    if (isReady) derivation.follow(event, store.view());
    else missed.push({ event, view: store.view() });
  });
  function* steps(): Generator<void, void> {
    for (const _ of derivation.begin(store.view())) {
      if (lost.aborted) return;
      yield;
    }
    // `missed` may grow during this loop.
    for (const { event, view } of missed) {
      if (lost.aborted) return;
      derivation.follow(event, view);
      yield;
    }
    isReady = !lost.aborted;
  }
  try {
    await inTimeSlices(steps());
  } finally {
    if (!isReady) unwatch();
  }
  return isReady ? unwatch : undefined;
}
