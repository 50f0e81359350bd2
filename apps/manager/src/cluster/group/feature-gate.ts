/**
 * Keeps writes to a feature's tables out of the log until every manager supports the feature. A manager of 0.2.0 exits when it
 * applies an entry for an unknown table, and again at every restart, so the check has to happen before the entry exists.
 */
import {
  declaredLabels,
  EnxameError,
  featureOfTable,
  features as ownFeatures,
  isEnxameError,
  managersWithout,
  type Change,
  type StoreEvent,
} from '#libs/model';
import type { ReplicatedStore, StoreState } from '#libs/store';

const attemptsMax = 8;

export class FeatureGate implements ReplicatedStore {
  readonly #store: ReplicatedStore;
  readonly #engineVersion: string;
  readonly #features: Readonly<Record<string, string>>;

  /** `engineVersion` is the version that nodes of this build report. */
  constructor(
    store: ReplicatedStore,
    engineVersion: string,
    features: Readonly<Record<string, string>> = ownFeatures,
  ) {
    this.#store = store;
    this.#engineVersion = engineVersion;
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

  propose(changes: Change[], options: { ifTerm?: number } = {}): Promise<{ index: number }> {
    let used: Set<string> | undefined;
    for (const change of changes) {
      const feature = featureOfTable(change.table);
      if (feature !== undefined) (used ??= new Set()).add(feature);
      if (change.table === 'services')
        for (const each of this.#labelFeatures(change)) (used ??= new Set()).add(each);
    }
    return used === undefined ? this.#store.propose(changes, options) : this.#gated(used, changes, options);
  }

  /**
   * Returns the features that a service's labels start to use. A label such as a route's password also marks its
   * feature as used, so that a manager that would ignore it cannot join. While some managers lack the feature,
   * admission decides whether to accept the label.
   */
  #labelFeatures(change: Extract<Change, { table: 'services' }>): string[] {
    const spec = change.op === 'put' ? change.object.spec : change.op === 'patch' && change.fields.spec;
    if (!spec) return [];
    const view = this.view();
    return declaredLabels
      .flatMap(({ feature, isSetOn }) => (feature && isSetOn(spec) ? feature : []))
      .filter((feature) => !view.cluster?.features?.[feature] && managersWithout(view, feature).length === 0);
  }

  async #gated(
    used: Set<string>,
    changes: Change[],
    options: { ifTerm?: number },
  ): Promise<{ index: number }> {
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
    // Prefer to name the managers that run a different build. An old leader does not record the features of newer
    // nodes, so those may only seem to lack the feature.
    const older = behind.filter(({ description }) => description.engine.version !== this.#engineVersion);
    const names = (older.length > 0 ? older : behind).map(({ description }) => description.hostname).sort();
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
