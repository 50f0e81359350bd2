/** Deletes old versions of secrets and configs once no service, task, earlier spec or deployment refers to them. */
import type { Log } from '#libs/log';
import type { AppliedChange, Change, ClusterStore, ClusterView, ServiceId } from '#libs/model';
import { pastSpecs } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { deployments, payloadsOfDeployments } from '../../releases/deployments/deployment-table.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { payloadIdsOf } from '../services/payload-references.js';
import { isOldVersion } from './payload-versions.js';

const deletionsPerRunMax = 100;
const restMs = 1_000;

@Injectable()
export class OldVersionRemover extends LeaderLoop {
  /**
   * For each old version, a service that referred to it at the last run. Checking that service first avoids a search of
   * all services.
   */
  #users = new Map<string, ServiceId>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'old secrets and configs',
      failure: 'cannot remove old versions of secrets and configs',
      runsAfter: mayLeaveUnused,
    });
  }

  protected async run(): Promise<number> {
    const view = this.store.view();
    const unused = new Map<string, Change>();
    for (const table of ['secrets', 'configs'] as const) {
      for (const payload of view[table].all()) {
        const { id, version: ifVersion } = payload;
        if (isOldVersion(payload)) unused.set(id, { op: 'delete', table, id, ifVersion } as Change);
      }
    }
    for (const id of payloadsOfDeployments(view)) unused.delete(id);
    const users = new Map<string, ServiceId>();
    const search = (services: Iterable<ServiceId>): void => {
      for (const service of services)
        for (const id of payloadsOfService(view, service)) if (unused.delete(id)) users.set(id, service);
    };
    search(new Set(this.#users.values()));
    if (unused.size > 0) search(view.serviceIds());
    this.#users = users;
    if (unused.size > 0) await this.store.propose([...unused.values()].slice(0, deletionsPerRunMax));
    return restMs;
  }
}

function mayLeaveUnused({ table, after }: AppliedChange): boolean {
  if (table === 'secrets' || table === 'configs') return true;
  return after === undefined && ['revisions', pastSpecs.name, deployments.name].includes(table);
}

/** The revisions hold the templates of the spec, the previous spec and all tasks. */
function payloadsOfService(view: ClusterView, id: ServiceId): string[] {
  return [
    ...view.revisionsOfService(id).map(({ taskTemplate }) => taskTemplate),
    ...pastSpecs.where(view, 'service', id).map(({ spec }) => spec.TaskTemplate),
  ].flatMap(({ ContainerSpec = {} }) => payloadIdsOf(ContainerSpec));
}
