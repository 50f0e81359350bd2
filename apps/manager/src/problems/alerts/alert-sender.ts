/** Delivers notices from this manager, and keeps each destination's `failure` up to date. */
import type { Change, ClusterStore, NodeConfig } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, configToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { destinations, type Destination } from './alert-tables.js';
import { deliver, type DeliveryFailure } from './deliver.js';
import type { Notice } from './notice.js';

@Injectable()
export class AlertSender {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  /** Needs no quorum. */
  send(destination: Readonly<Destination>, notice: Notice | undefined): Promise<DeliveryFailure | undefined> {
    const { store, config, clock } = this;
    const cluster = store.view().cluster?.id ?? '';
    return deliver(destination, notice, { cluster, manager: config.nodeName, nowMs: clock.nowMs() });
  }

  /** The change that stores the outcome of a delivery, if it differs from the last one. */
  outcomeChanges(id: string, failure: DeliveryFailure | undefined): Change[] {
    const destination = destinations.rows(this.store.view()).get(id);
    if (destination === undefined || destination.failure === failure?.reason) return [];
    // Skip the version check: a test message and the leader may both write the row, and the later outcome wins.
    return [
      { ...destinations.patch(destination, { failure: failure?.reason }), ifVersion: undefined } as Change,
    ];
  }
}
