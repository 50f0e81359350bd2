/** Searches the logs of a service or stack on all nodes, because the cluster does not remember where deleted tasks ran. */
import { mergeByTime } from '#libs/concurrency';
import {
  EnxameError,
  invalidArgument,
  isSearched,
  logTimeOf,
  stackLabel,
  type ClusterView,
  type FoundLine,
  type LoggedService,
  type LogSearch,
  type Node,
  type NodeId,
} from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { inScope, requireInScope, type Access, type Named } from '../../api/routing/index.js';
import type {
  LogSearchBatchDto,
  LogSearchQueryDto,
  MissingLogsDto,
  ServiceLogLineDto,
} from './log-search.dto.js';
import { NodeSearch } from './node-search.js';

export interface ClusterSearchOptions {
  name: string;
  query: LogSearchQueryDto;
  access: Access;
  view(): Pick<ClusterView, 'nodes' | 'services' | 'serviceByName'>;
  client: Pick<EngineClient, 'open'>;
  startedAtMs: number;
  silenceMsMax: number;
  /** Must abort when the search is over: that closes the connections to the nodes. */
  signal: AbortSignal;
}

/** Waits for a slow client, and never rejects. */
type Send = (batch: LogSearchBatchDto) => Promise<void>;

interface Part {
  hostname: string;
  search: NodeSearch;
  isFollowed?: boolean;
}

const reconnectMs = 2_000;

export class ClusterSearch {
  readonly #options: ClusterSearchOptions;
  readonly #search: LogSearch;
  readonly #parts = new Map<NodeId, Part>();
  readonly #missing: MissingLogsDto[] = [];

  constructor(options: ClusterSearchOptions) {
    this.#options = options;
    this.#search = searchOf(options);
  }

  /** Throws if neither the store nor any node knows the name, or if the caller may not see any matching service. */
  async open(): Promise<void> {
    const { view, access, name } = this.#options;
    const parts = [...view().nodes.all()].map((node) => this.#partOf(node));
    await Promise.all(parts.map(({ search }) => search.open()));
    const known = [
      ...this.#search.serviceIds.flatMap((id) => view().services.get(id)?.spec ?? []),
      ...parts.flatMap(({ search }) => [...search.services.values()].map((service) => this.#specOf(service))),
    ];
    if (known.some((spec) => inScope(access, spec))) return;
    if (known[0] !== undefined) requireInScope(access, 'service or stack', { ...known[0], Name: name });
    const silent = this.#missing.map(({ node }) => node).join(', ');
    throw new EnxameError(
      'not-found',
      `there is no service or stack named ${name}, and no logs of one were found${silent && ` (not searched: ${silent})`}`,
    );
  }

  async run(send: Send): Promise<void> {
    const { tail, follow } = this.#search;
    await this.#sendMissing(send);
    const sources = [...this.#parts.values()].map((part) => ({
      from: '',
      batches: this.#shown(part, part.search.past()),
    }));
    let last: ServiceLogLineDto[] = [];
    for await (const lines of mergeByTime(sources)) {
      if (tail === undefined) await send({ lines });
      else last = last.concat(lines).slice(-tail);
    }
    while (last.length > 0) await send({ lines: last.splice(0, 500) });
    await this.#sendMissing(send);
    await send({ lines: [], caughtUp: true });
    if (follow) await this.#follow(send);
  }

  /** Sends new lines as they arrive, including those from nodes that join or reconnect. */
  async #follow(send: Send): Promise<void> {
    const { view, signal } = this.#options;
    const copy = async (part: Part): Promise<void> => {
      if (part.isFollowed) return;
      part.isFollowed = true;
      for await (const lines of this.#shown(part, part.search.live())) await send({ lines });
      part.isFollowed = false;
    };
    while (!signal.aborted) {
      await this.#sendMissing(send);
      for (const node of view().nodes.all()) void copy(this.#partOf(node));
      await sleep(reconnectMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #sendMissing(send: Send): Promise<void> {
    for (const missing of this.#missing.splice(0)) await send({ lines: [], missing });
  }

  #partOf({ id, description: { hostname } }: Readonly<Node>): Part {
    const { client, signal, startedAtMs, silenceMsMax } = this.#options;
    const part = this.#parts.get(id) ?? {
      hostname,
      search: new NodeSearch({
        search: this.#search,
        startedAtMs,
        silenceMsMax,
        open: (path) => client.open(id, path, signal),
        report: (reason) => this.#missing.push({ node: hostname, reason: reason.replaceAll(id, hostname) }),
      }),
    };
    this.#parts.set(id, part);
    return part;
  }

  async *#shown(
    { hostname, search }: Part,
    found: AsyncIterable<FoundLine[]>,
  ): AsyncGenerator<ServiceLogLineDto[], void> {
    for await (const lines of found) {
      const permitted = [...search.services.values()].filter((each) =>
        inScope(this.#options.access, this.#specOf(each)),
      );
      const names = new Map(permitted.map(({ id, name }) => [id, name]));
      yield lines.flatMap(({ time, serviceId, slot, taskId, stream, text }) => {
        const service = names.get(serviceId);
        return service === undefined ? [] : [{ time, service, slot, taskId, node: hostname, stream, text }];
      });
    }
  }

  /** Uses the node's record of the service only if the service has been removed. */
  #specOf({ id, name, stack }: LoggedService): Named {
    return (
      this.#options.view().services.get(id)?.spec ?? {
        Name: name,
        Labels: stack === undefined ? {} : { [stackLabel]: stack },
        TaskTemplate: {},
      }
    );
  }
}

function searchOf({ name, query, access, view }: ClusterSearchOptions): LogSearch {
  const { since, until, ...filters } = query;
  if (until !== undefined && query.follow) throw invalidArgument('until cannot be combined with follow');
  const timeOf = (text: string): string => {
    if (Number.isNaN(Date.parse(text))) throw invalidArgument(`not a valid time: ${text}`);
    return logTimeOf(Date.parse(text));
  };
  const times = {
    after: since === undefined ? logTimeOf(0) : timeOf(since),
    ...(until && { before: timeOf(until) }),
  };
  const search = { ...filters, ...times, name, orStack: true, serviceIds: [] };
  const service = view().services.get(name) ?? view().serviceByName(name);
  if (service !== undefined && !access.stacks?.includes(name)) {
    requireInScope(access, 'service', service.spec);
    return { ...search, name: service.spec.Name, orStack: false, serviceIds: [service.id] };
  }
  const members = [...view().services.all()].filter(({ id, spec }) =>
    isSearched(search, { id, name: spec.Name, stack: spec.Labels?.[stackLabel] }),
  );
  return { ...search, serviceIds: members.map(({ id }) => id) };
}
