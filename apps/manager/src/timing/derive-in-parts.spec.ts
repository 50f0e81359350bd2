import type { ClusterStore, ClusterView, StoreEvent } from '#libs/model';
import { viewOf } from '#libs/store';
import { expect } from 'chai';
import { deriveInParts } from './derive-in-parts.js';

/** A fake store whose views differ only in their index. */
class Indexes implements Pick<ClusterStore, 'view' | 'watch'> {
  readonly listeners = new Set<(event: StoreEvent) => void>();
  #view: ClusterView = viewOf({ index: 1 });

  view(): ClusterView {
    return this.#view;
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  advance(): void {
    const index = this.#view.index + 1;
    this.#view = viewOf({ index });
    for (const listener of this.listeners) listener({ index, atMs: 0, changes: [] });
  }
}

describe("deriving the leader's state from the store in parts", () => {
  it("replays each change that arrived meanwhile, with that change's view", async () => {
    const store = new Indexes();
    const seen: string[] = [];
    const stop = await deriveInParts(
      store,
      {
        *begin(view) {
          for (let part = 1; part <= 3; part++) {
            seen.push(`part ${part} of ${view.index}`);
            store.advance();
            yield;
          }
        },
        follow(event, view) {
          seen.push(`change ${event.index} in ${view.index}`);
          if (event.index === 2) store.advance();
        },
      },
      new AbortController().signal,
    );
    store.advance();
    expect(seen).to.deep.equal([
      'part 1 of 1',
      'part 2 of 1',
      'part 3 of 1',
      'change 2 in 2',
      'change 3 in 3',
      'change 4 in 4',
      'change 5 in 5',
      'change 6 in 6',
    ]);
    stop?.();
    expect(store.listeners.size).to.equal(0);
  });

  it('stops when leadership is lost, and follows no further changes', async () => {
    const store = new Indexes();
    const leadership = new AbortController();
    let parts = 0;
    const derivation = {
      *begin() {
        for (;;) {
          if (++parts === 3) leadership.abort();
          yield;
        }
      },
      follow: () => undefined,
    };
    expect(await deriveInParts(store, derivation, leadership.signal)).to.equal(undefined);
    expect([parts, store.listeners.size]).to.deep.equal([3, 0]);
  });
});
