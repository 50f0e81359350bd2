/**
 * Keeps writes to a feature's tables out of the log until every manager supports the feature, and records that the cluster
 * uses it. An older manager that became the leader would not keep those rows up to date.
 */
import {
  EnxameError,
  featureOfTable,
  features as ownFeatures,
  isEnxameError,
  managersWithout,
  type Change,
  type ProposeOptions,
  type StoreEvent,
} from '#libs/model';
import type { ReplicatedStore, StoreState } from '#libs/store';

const attemptsMax = 8;

export class FeatureGate implements ReplicatedStore {
  readonly #store: ReplicatedStore;
  readonly #features: Readonly<Record<string, string>>;

  constructor(store: ReplicatedStore, features: Readonly<Record<string, string>> = ownFeatures) {
    this.#store = store;
    this.#features = features;
  }

  view(): StoreState {
    return this.#store.view();
  }

  currentView(): Promise<StoreState> {
    return this.#store.currentView();
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    return this.#store.watch(listener);
  }

  propose(changes: Change[], options: ProposeOptions = {}): Promise<{ index: number }> {
    let used: Set<string> | undefined;
    for (const change of changes) {
      const feature = featureOfTable(change.table);
      if (feature !== undefined) (used ??= new Set()).add(feature);
      if (change.op === 'patch' && change.items !== undefined) (used ??= new Set()).add('item-patches');
    }
    return used === undefined ? this.#store.propose(changes, options) : this.#gated(used, changes, options);
  }

  async #gated(used: Set<string>, changes: Change[], options: ProposeOptions): Promise<{ index: number }> {
    for (const feature of used) {
      this.#requireSupport(feature);
      if (this.view().cluster?.features?.[feature] !== undefined) continue;
      await this.#markUsed(feature);
      // Check again. No older manager can join once the feature is marked as used, but one may have joined just before.
      this.#requireSupport(feature);
    }
    return this.#store.propose(changes, options);
  }

  #requireSupport(feature: string): void {
    const behind = managersWithout(this.view(), feature);
    if (behind.length === 0) return;
    const names = behind.map(({ description }) => description.hostname).sort();
    const subject = names.length === 1 ? `manager ${names[0]} does` : `managers ${names.join(', ')} do`;
    throw new EnxameError(
      'failed-precondition',
      `${feature} needs Enxame ${this.#features[feature]} or newer on every manager, and ${subject} not support it yet. Run "enxame upgrade"`,
    );
  }

  async #markUsed(feature: string): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const { cluster } = await this.#store.currentView();
      if (cluster === undefined)
        throw new EnxameError('unavailable', 'this manager has not loaded the cluster state yet');
      if (cluster.features?.[feature] !== undefined) return;
      this.#requireSupport(feature);
      const features = { ...cluster.features, [feature]: this.#features[feature]! };
      try {
        await this.#store.propose([
          {
            op: 'patch',
            table: 'clusters',
            id: cluster.id,
            fields: { features },
            ifVersion: cluster.version,
          },
        ]);
        return;
      } catch (error) {
        if (!isEnxameError(error) || error.code !== 'version-mismatch' || attempt === attemptsMax)
          throw error;
      }
    }
  }
}
