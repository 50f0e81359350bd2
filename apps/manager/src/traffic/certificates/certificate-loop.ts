/** The leader's loop that gives every routed name a certificate, and hands those that need ACME to its queue. */
import type { Log } from '#libs/log';
import {
  defaultCertificateId,
  type AppliedChange,
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type NodeConfig,
} from '#libs/model';
import { createRootCa, issueSiteCertificate, type RootCa } from '#libs/pki';
import { Inject, Injectable } from '@nestjs/common';
import { isDeepStrictEqual } from 'node:util';
import {
  clockToken,
  configToken,
  idSourceToken,
  leaderStoreToken,
  logToken,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { settingsTable, traefikTable } from '../gateway/gateway-settings.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { AcmeQueue } from './acme-queue.js';
import { isStalled } from './acme-schedule.js';
import { legoFolderOf } from './acme-settings.js';
import { planCertificates, type CertificatePlan } from './certificate-plan.js';
import {
  acmeSettingsOf,
  acmeTable,
  caTable,
  certificateTable,
  gatewayCaOf,
  orderTable,
  problemTable,
  type Order,
} from './certificate-tables.js';
import { sitesIn } from './sites.js';
import { loginProviders } from '../../access/logins/login-tables.js';
import { previewPolicies } from '../../releases/previews/preview-tables.js';

/** Plan periodically, because certificates expire and orders become due without any change in the store. */
const planEveryMs = 60_000;
const ordersEveryMs = 2_000;
const watchedTables = new Set<string>([
  'secrets',
  settingsTable.name,
  traefikTable.name,
  acmeTable.name,
  certificateTable.name,
  loginProviders.name,
  previewPolicies.name,
]);

function affectsPlan({ table, before, after }: AppliedChange): boolean {
  if (table === 'services') return !isDeepStrictEqual(before?.spec.Labels ?? {}, after?.spec.Labels ?? {});
  // A wildcard's order affects the plan, because the names that it covers wait for that order until it fails.
  if (table === orderTable.name) return after?.id.startsWith('*.') === true;
  return watchedTables.has(table);
}

@Injectable()
export class CertificateLoop extends LeaderLoop {
  #queue: AcmeQueue | undefined;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'certificates',
      failure: 'cannot update the certificates; retrying',
      retryMs: { first: 200, max: 30_000 },
      everyMs: planEveryMs,
      runsAfter: affectsPlan,
    });
  }

  protected override begin(): (() => void)[] {
    const timer = setInterval(() => this.#queue?.startDueWork(), ordersEveryMs).unref();
    return [() => clearInterval(timer)];
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#stopQueue();
  }

  async #stopQueue(): Promise<void> {
    await this.#queue?.stop();
    this.#queue = undefined;
  }

  protected async run(): Promise<number> {
    const { store, clock, newId } = this;
    if (this.#queue?.settingsVersion !== acmeSettingsOf(store.view())?.version) await this.#stopQueue();
    const startedAtMs = performance.now();
    const view = store.view();
    const sites = sitesIn(view);
    const settings = acmeSettingsOf(view);
    // A cluster that never had a route needs no gateway CA.
    if (sites === undefined && gatewayCaOf(view) === undefined) return restAfter(startedAtMs);
    const plan = planCertificates({
      sites: sites ?? [],
      certificates: [...certificateTable.rows(view).all()],
      acme: settings && {
        directory: settings.directory,
        ordersPrivateNames: settings.ordersPrivateNames,
        hasDns: settings.dns !== undefined,
        hasFailed: (name) => {
          const order = orderTable.rows(view).get(name);
          return order?.settingsVersion === settings.version && isStalled(order);
        },
      },
      nowMs: clock.nowMs(),
    });
    const restMs = restAfter(startedAtMs);
    const changes = [
      ...this.#staleOrders(view, plan),
      ...problemChanges(view, plan),
      ...(await this.#certificateChanges(view, plan)),
    ];
    if (changes.length > 0) await store.propose(changes);
    if (settings !== undefined && view.cluster?.rehearsal === undefined) {
      const folder = legoFolderOf(this.config);
      this.#queue ??= new AcmeQueue({ store, clock, newId, settings, folder }, this.log);
      this.#queue.update(plan.acmeNames);
    }
    return restMs;
  }

  /**
   * A name whose route was removed keeps its backoff. Otherwise repeated deployments would hit the CA's rate limits.
   */
  #staleOrders(view: ClusterView, { acmeNames, coveredNames }: CertificatePlan): Change[] {
    const settingsVersion = acmeSettingsOf(view)?.version;
    const isStale = ({ id, settingsVersion: version, retryAtMs = 0 }: Order): boolean =>
      version !== settingsVersion ||
      (!acmeNames.has(id) &&
        !this.#queue?.isRunning(id) &&
        (coveredNames.has(id) || retryAtMs <= this.clock.nowMs()));
    return [...orderTable.rows(view).all()].filter(isStale).map(({ id }) => orderTable.delete(id));
  }

  async #certificateChanges(view: ClusterView, { kept, added, issued }: CertificatePlan): Promise<Change[]> {
    const nowMs = this.clock.nowMs();
    const changes: Change[] = [];
    for (const row of certificateTable.rows(view).all()) {
      const names = kept.get(row.id)?.sort();
      if (names === undefined) changes.push(certificateTable.delete(row.id));
      else if (names.join() !== row.names.join()) changes.push(certificateTable.patch(row, { names }));
    }
    for (const { certificate, names } of added)
      changes.push(
        certificateTable.put({
          ...certificate,
          id: this.newId<never>(),
          issuer: 'secret',
          names: names.sort(),
        }),
      );
    let ca: RootCa | undefined = gatewayCaOf(view);
    if (ca === undefined) {
      // Trust stores tell CAs apart by name.
      ca = await createRootCa({ nowMs, name: `Enxame gateway CA ${view.cluster?.id.slice(0, 12)}` });
      changes.push(caTable.put({ id: 'ca', certificatePem: ca.certificatePem, keyPem: ca.keyPem }));
    }
    for (const names of issued) {
      const isDefault = names.length === 0;
      const certificate = await issueSiteCertificate({
        ca,
        names: isDefault ? ['gateway.invalid'] : names.sort(),
        nowMs,
      });
      const id = isDefault ? defaultCertificateId : this.newId<never>();
      changes.push(certificateTable.put({ ...certificate, id, issuer: 'cluster', names }));
    }
    return changes;
  }
}

/** Planning scans every service and name, so the loop pauses in proportion to the time that it took. */
function restAfter(startedAtMs: number): number {
  return Math.min(4 * (performance.now() - startedAtMs), 10_000);
}

function problemChanges(view: ClusterView, { problems }: CertificatePlan): Change[] {
  const rows = problemTable.rows(view);
  return [
    ...[...rows.all()].filter(({ id }) => !problems.has(id)).map(({ id }) => problemTable.delete(id)),
    ...[...problems].flatMap(([id, error]) => {
      const row = rows.get(id);
      if (row === undefined) return [problemTable.put({ id, error })];
      return row.error === error ? [] : [problemTable.patch(row, { error })];
    }),
  ];
}
