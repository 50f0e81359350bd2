/** Tracks how long DNS caches may still send visitors to this node. */
import type { Log } from '#libs/log';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GatewayAssignment } from './assignment.js';
import { until } from '../node/until.js';

/** Allows for an election and a slow provider. Without a quorum or another gateway, the address is never withdrawn. */
const withdrawalMsMax = 45_000;
/** Allows for a change to reach all of the provider's name servers, and for a visitor to connect after a lookup. */
const spreadMs = 5_000;

export class PublishedAddress {
  #isPublished = false;
  #forgottenAtMs = 0;

  follow(assignment: Pick<GatewayAssignment, 'nodeId' | 'failover'> | undefined): void {
    const failover = assignment?.failover;
    const isPublished = failover?.nodeIds.some((id) => id === assignment?.nodeId) === true;
    if (failover && this.#isPublished && !isPublished)
      this.#forgottenAtMs = performance.now() + failover.ttlMs + spreadMs;
    this.#isPublished = isPublished;
  }

  async untilForgotten(log: Log): Promise<void> {
    if (!(await until(withdrawalMsMax, async () => !this.#isPublished)))
      return log('warn', "this node's address was not withdrawn; shutting down anyway");
    const waitMs = Math.max(0, Math.round(this.#forgottenAtMs - performance.now()));
    log('info', "the gateway keeps serving until this node's address has left DNS caches", { waitMs });
    await sleep(waitMs, undefined, { ref: false });
  }
}
