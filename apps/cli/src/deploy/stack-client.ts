/** Reads one stack through the Docker API, for its plan. */
import type { ApiClient, Operations } from '#libs/api-client';
import { stackLabel, type PayloadKind, type Stack } from '#libs/compose';
import type { ClusterState, LiveNetwork, LivePayload, LiveService, LiveTask } from '#libs/compose';
import { forEachLimited } from '#libs/concurrency';
import { isCommandRun } from '#libs/model';

type Summary = Operations['listServices']['response']['items'][number];

/** Over ssh, each request is a session on one shared connection, and sshd allows ten sessions by default. */
export const requestsAtOnce = 4;

export class StackClient {
  readonly #api: ApiClient;
  readonly #stack: Stack;

  constructor(api: ApiClient, stack: Stack) {
    this.#api = api;
    this.#stack = stack;
  }

  async read(): Promise<ClusterState> {
    const running = await this.#readServices();
    const [networks, secrets, configs] = await Promise.all([
      this.#list<LiveNetwork>('networks', { scope: ['swarm'] }),
      this.#readPayloads('secret'),
      this.#readPayloads('config'),
    ]);
    return { ...running, networks, payloads: [...secrets, ...configs] };
  }

  async #readServices(): Promise<Pick<ClusterState, 'services' | 'tasks'>> {
    const listed = await this.#list<LiveService>('services', this.#ownFilter());
    const services = listed.filter(({ Spec }) => !isCommandRun(Spec));
    if (services.length === 0) return { services, tasks: [] };
    const summaries = await this.#readSummaries();
    const tasks = await this.#list<LiveTask>('tasks', this.#ownFilter());
    const serving = new Set(
      tasks.filter((task) => task.DesiredState === 'running').map((task) => task.ServiceID),
    );
    for (const service of services) {
      const summary = summaries.get(service.ID);
      service.isScheduled = summary?.isScheduled;
      if (!serving.has(service.ID) && !service.isScheduled) service.isStopped = summary?.isStopped;
    }
    return { services, tasks };
  }

  /** Reads the stack's own secrets or configs, and those that it refers to by name but does not own. */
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
          await this.#api.call('compareSecret', { params: { name: live.ID }, body: { data: spec.Data } })
        ).changed;
    });
    return payloads;
  }

  /**
   * Reads which services are stopped or scheduled. Only the cluster knows that, and whether it reads swarm-cronjob's
   * labels.
   */
  async #readSummaries(): Promise<Map<string, Summary>> {
    const summaries = new Map<string, Summary>();
    let after: string | undefined;
    do {
      const page = await this.#api.call('listServices', { query: { stack: this.#stack.name, after } });
      for (const summary of page.items) summaries.set(summary.id, summary);
      after = page.next;
    } while (after !== undefined);
    return summaries;
  }

  #ownFilter(): Record<string, string[]> {
    return { label: [`${stackLabel}=${this.#stack.name}`] };
  }

  #list<T>(noun: string, filters: Record<string, string[]>): Promise<T[]> {
    const status = noun === 'services' || undefined;
    return this.#api.json<T[]>('GET', `/${noun}`, { query: { filters: JSON.stringify(filters), status } });
  }
}
