/** Looks for a route's host name that points at several nodes, while the cluster has no failover. */
import type { Log } from '#libs/log';
import type { ClusterStore, ClusterView } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, logToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { acmeSettingsOf } from '../certificates/certificate-tables.js';
import { lookUp } from '../certificates/preflight.js';
import { sitesIn } from '../certificates/sites.js';
import { gatewayNodes } from '../gateway/gateway-nodes.js';
import { publicAddressesOf } from './choice.js';
import { storedSettings } from './failover-tables.js';

const namesMax = 20;

export async function findSpreadName(
  view: ClusterView,
  addressesOf: (name: string) => Promise<string[]>,
): Promise<string | undefined> {
  const gateways = gatewayNodes(view)
    .map(publicAddressesOf)
    .filter((addresses) => addresses.length > 0);
  if (gateways.length < 2 || storedSettings(view) !== undefined) return undefined;
  const names = (sitesIn(view) ?? []).flatMap((site) => site.names).filter((name) => !name.startsWith('*'));
  for (const name of names.sort().slice(0, namesMax)) {
    const found = await addressesOf(name);
    // Nodes behind one router share their address, so count addresses of different nodes.
    const reached = gateways.map((addresses) => addresses.find((address) => found.includes(address)));
    if (new Set(reached.filter(Boolean)).size > 1) return name;
  }
  return undefined;
}

@Injectable()
export class SpreadNames extends LeaderLoop {
  found: string | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    const failure = "cannot look up the routes' names";
    super({ store, clock, log, name: 'names of routes', failure, everyMs: 120_000, mayOutlastTerm: true });
  }

  protected async run(): Promise<void> {
    const view = this.store.view();
    const resolver = acmeSettingsOf(view)?.resolver;
    this.found = await findSpreadName(view, async (name) =>
      (await lookUp(name, resolver)).addresses.split(','),
    );
  }
}
