/** Reads and changes one stack through the Docker API, so that `docker stack` sees the same objects. */
import { ApiError, type ApiClient } from '#libs/api-client';
import { ComposeError, imageNameOf, isSameService, stackLabel } from '#libs/compose';
import type { ClusterState, Leftover, LiveNetwork, LivePayload, LiveService, LiveTask } from '#libs/compose';
import type { PayloadKind, Plan, Position, ServicePlan, Stack } from '#libs/compose';
import { forEachLimited } from '#libs/concurrency';
import { isCommandRun, serviceLabels } from '#libs/model';
import { UserError } from '../user-error.js';
import type { RegistryLogins } from './registry-logins.js';

/** Each request is a session of one ssh connection, and sshd allows ten by default. */
export const requestsAtOnce = 4;
const updateAttemptsMax = 5;

export class StackClient {
  readonly api: ApiClient;
  readonly #stack: Stack;
  readonly #logins: RegistryLogins;

  constructor(api: ApiClient, stack: Stack, logins: RegistryLogins) {
    this.api = api;
    this.#stack = stack;
    this.#logins = logins;
  }

  async read(): Promise<ClusterState> {
    // The first request also logs in, if the context uses ssh.
    const running = await this.readServices();
    const [networks, secrets, configs] = await Promise.all([
      this.#list<LiveNetwork>('networks', { scope: ['swarm'] }),
      this.#readPayloads('secret'),
      this.#readPayloads('config'),
    ]);
    return { ...running, networks, payloads: [...secrets, ...configs] };
  }

  async readServices(): Promise<Pick<ClusterState, 'services' | 'tasks'>> {
    const listed = await this.#list<LiveService>('services', this.#ownFilter());
    const services = listed.filter(({ Spec }) => !isCommandRun(Spec));
    for (const service of services) service.isScheduled = await this.#isScheduled(service);
    return {
      services,
      tasks: services.length === 0 ? [] : await this.#list<LiveTask>('tasks', this.#ownFilter()),
    };
  }

  /** Creates the networks, and creates or replaces the secrets and configs. Running tasks keep the content they have. */
  async prepare({ networks, payloads }: Plan): Promise<void> {
    for (const { at, spec } of networks)
      await naming(
        at,
        `create network ${spec.Name}`,
        this.api.json('POST', '/networks/create', { body: { ...spec, Scope: 'swarm' } }),
      );
    await forEachLimited(payloads, requestsAtOnce, async ({ payload: { kind, at, spec }, live }) => {
      const path = `/${kind}s/${live ? `${live.ID}/update` : 'create'}`;
      const request = this.api.json('POST', path, { query: { version: live?.Version.Index }, body: spec });
      await naming(at, `store ${kind} ${spec.Name}`, request);
    });
  }

  /** Returns the manager's warnings. */
  async submit(plan: ServicePlan): Promise<string[]> {
    const verb = plan.action === 'create' ? 'create' : 'update';
    const answer = await naming(plan.service.at, `${verb} service ${plan.spec.Name}`, this.#submit(plan));
    return answer.Warnings ?? [];
  }

  async remove({ kind, id }: Pick<Leftover, 'kind' | 'id'>): Promise<void> {
    await this.api.json('DELETE', `/${kind}s/${id}`);
  }

  async #submit({ live, action, spec }: ServicePlan): Promise<{ Warnings: string[] | null }> {
    const options = { body: spec, headers: this.#logins.forImage(imageNameOf(spec)) };
    for (let attempt = 1; live !== undefined; attempt++) {
      // A migration may have run for minutes since the plan, and the leader's own writes change the version too.
      const current = await this.api.json<LiveService>('GET', `/services/${live.ID}`);
      if (!isSameService(live, current)) throw changedMeanwhile(`service ${spec.Name}`);
      if (action === 'recreate') {
        await this.remove({ kind: 'service', id: live.ID });
        break;
      }
      try {
        return await this.api.json('POST', `/services/${live.ID}/update`, {
          ...options,
          query: { version: current.Version.Index },
        });
      } catch (error) {
        if (
          attempt === updateAttemptsMax ||
          !(error instanceof ApiError && error.code === 'version-mismatch')
        )
          throw error;
      }
    }
    return this.api.json('POST', '/services/create', options);
  }

  /** The stack's own, and those of other owners that it names. */
  async #readPayloads(kind: PayloadKind): Promise<LivePayload[]> {
    const wanted = new Map(
      this.#stack.payloads.filter((each) => each.kind === kind).map(({ spec }) => [spec.Name, spec]),
    );
    const own = await this.#list<LivePayload>(`${kind}s`, this.#ownFilter());
    const found = new Set(own.map(({ Spec }) => Spec.Name));
    const externals = this.#stack.externals.filter((each) => each.kind === kind).map(({ name }) => name);
    const missing = [...wanted.keys(), ...externals].filter((name) => !found.has(name));
    const payloads = [...own];
    // In batches, because the names are part of the URL.
    while (missing.length > 0)
      payloads.push(...(await this.#list<LivePayload>(`${kind}s`, { names: missing.splice(0, 50) })));
    await forEachLimited(payloads, requestsAtOnce, async (live) => {
      const spec = wanted.get(live.Spec.Name);
      live.kind = kind;
      if (spec === undefined) live.isOutdated = false;
      else if (spec.Templating?.Name !== live.Spec.Templating?.Name) live.isOutdated = true;
      else if (kind === 'config') live.isOutdated = spec.Data !== live.Spec.Data;
      else
        live.isOutdated = (
          await this.api.call('compareSecret', { params: { name: live.ID }, body: { data: spec.Data } })
        ).changed;
    });
    return payloads;
  }

  /** Only the cluster knows whether it reads the labels of swarm-cronjob. Enxame 0.4.0 does not say. */
  async #isScheduled({ ID, Spec }: LiveService): Promise<boolean> {
    if (Spec.Labels?.['swarm.cronjob.enable'] !== 'true') return serviceLabels.cron.schedule.isSetOn(Spec);
    const { items } = await this.api.call('listServices', { query: { name: Spec.Name } });
    return items.find(({ id }) => id === ID)?.isScheduled ?? true;
  }

  #ownFilter(): Record<string, string[]> {
    return { label: [`${stackLabel}=${this.#stack.name}`] };
  }

  #list<T>(noun: string, filters: Record<string, string[]>): Promise<T[]> {
    const status = noun === 'services' || undefined;
    return this.api.json<T[]>('GET', `/${noun}`, { query: { filters: JSON.stringify(filters), status } });
  }
}

export function changedMeanwhile(what: string): UserError {
  return new UserError(`${what} was changed after the plan was made. Run the command again for a new plan`);
}

/** Adds the line in the project to a refusal of the cluster. */
async function naming<T>(at: Position, action: string, request: Promise<T>): Promise<T> {
  try {
    return await request;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    throw new ComposeError(
      at,
      `cannot ${action}: ${error.message.replace(/^rpc error: code = \w+ desc = /, '')}`,
    );
  }
}
