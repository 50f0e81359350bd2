/**
 * When each lease may last have been extended for a restart. Every manager keeps this, so that a new leader does not
 * start the long wait again. An extension is stored after its holder began to count, so it is never seen too early.
 */
import type { ClusterView, StoreEvent } from '#libs/model';
import { leases } from '#libs/orchestrator';

export class ExtensionTimes {
  readonly #seen = new Map<string, { version: number; atMs: number }>();

  /** `nowMs` is on the monotonic clock. */
  observe(event: StoreEvent, nowMs: number): void {
    if (event.isSnapshot) this.#seen.clear();
    for (const { before, after } of leases.changesIn(event)) {
      const { id } = (after ?? before)!;
      const last = this.#seen.get(id);
      // A forecast is a write of its own. Any other write may be an extension, which need not change a field.
      const isForecast = last?.version === before?.version && before?.outlastedAtMs !== after?.outlastedAtMs;
      if (after === undefined) this.#seen.delete(id);
      else this.#seen.set(id, { version: after.version, atMs: last && isForecast ? last.atMs : nowMs });
    }
  }

  /** Undefined unless this manager has seen the lease's latest write. */
  of(view: ClusterView, id: string): number | undefined {
    const seen = this.#seen.get(id);
    return seen?.version === leases.rows(view).get(id)?.version ? seen?.atMs : undefined;
  }
}
