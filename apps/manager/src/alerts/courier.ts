/** Delivers notices from this manager, and keeps each destination's `failure` up to date. */
import type { Change } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import { destinations, type Destination } from './alert-tables.js';
import { deliver, type DeliveryFailure } from './deliver.js';
import type { Notice } from './notice.js';

@Injectable()
export class Courier {
  constructor(@Inject(dependenciesToken) private readonly deps: ApiDependencies) {}

  /** Needs no quorum. */
  send(destination: Readonly<Destination>, notice: Notice | undefined): Promise<DeliveryFailure | undefined> {
    const { store, config, clock } = this.deps;
    const cluster = store.view().cluster?.id ?? '';
    return deliver(destination, notice, { cluster, manager: config.nodeName, nowMs: clock.nowMs() });
  }

  /** The change that stores the outcome of a delivery, if it differs from the last one. */
  outcomeChanges(id: string, failure: DeliveryFailure | undefined): Change[] {
    const destination = destinations.rows(this.deps.store.view()).get(id);
    if (destination === undefined || destination.failure === failure?.reason) return [];
    // Skip the version check: a test message and the leader may both write the row, and the later outcome wins.
    return [
      { ...destinations.patch(destination, { failure: failure?.reason }), ifVersion: undefined } as Change,
    ];
  }
}
