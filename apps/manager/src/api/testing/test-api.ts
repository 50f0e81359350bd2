/** Runs the real API and the real state machine for tests, without a Raft log on disk. */
import {
  objectIdFromBytes,
  sharedBy,
  undivided,
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type NodeConfig,
  type NodeId,
  type ProposeOptions,
  type StoreEvent,
  type TableName,
} from '#libs/model';
import { viewOf, withChanges, type PlainObjects } from '#libs/store';
import { createTelemetry, type Telemetry } from '#libs/telemetry';
import { createRootCa, wantedTls } from '#libs/pki';
import { mkdtempSync, rmSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createApiListener, type ApiListener } from '../../api-listener.js';
import type { ApiDependencies, EngineDirectory } from '../edge/providers.js';
import { EventHistory } from '../../problems/events/event-history.js';
import type { Duty } from '../../cluster/leader-duties.js';
import { NodeReports } from '../../cluster/sessions/node-reports.js';
import { StatsCollector } from '../../inspection/stats/stats-collector.js';
import { TrafficFeed } from '../../inspection/stats/traffic-feed.js';

export const testTimeMs = Date.parse('2026-03-01T12:00:00.250Z');

export class MemoryStore implements ClusterStore {
  readonly #listeners = new Set<(event: StoreEvent) => void>();
  #view: ClusterView;

  constructor(objects: PlainObjects = {}) {
    this.#view = viewOf(objects);
  }

  view(): ClusterView {
    return this.#view;
  }

  /** Replaces the store's contents with these objects. */
  reset(objects: PlainObjects): void {
    this.#view = viewOf(objects);
  }

  async propose(changes: Change[], { author }: ProposeOptions = {}): Promise<{ index: number }> {
    const index = this.#view.index + 1;
    const before = this.#view;
    this.#view = withChanges(before, changes, { index, atMs: testTimeMs });
    const applied = changes.map((change) => {
      const id = change.op === 'put' ? change.object.id : change.id;
      return {
        table: change.table,
        id,
        before: read(before, change.table, id),
        after: read(this.#view, change.table, id),
        ...(author && { author }),
      };
    });
    for (const listener of this.#listeners) {
      listener({ index, atMs: testTimeMs, changes: applied as StoreEvent['changes'] });
    }
    return { index };
  }

  watch(listener: (event: StoreEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

function read(view: ClusterView, table: TableName, id: string): unknown {
  return table === 'clusters' ? view.cluster : view.table(table).get(id);
}

/** Generates ascending IDs, so that tests can predict them. */
export function countingIds(): IdSource {
  let last = 0;
  return <Id>() => {
    const bytes = Buffer.alloc(16);
    bytes.writeUInt32BE(++last, 12);
    return objectIdFromBytes(bytes) as Id;
  };
}

export const managerId = 'node1'.padEnd(25, '0') as NodeId;
export const workerId = 'node2'.padEnd(25, '0') as NodeId;

export async function smallCluster(): Promise<PlainObjects> {
  const rootCa = await createRootCa({ nowMs: testTimeMs });
  const node = (id: NodeId, index: number, hostname: string) => ({
    id,
    index,
    description: {
      hostname,
      platform: { os: 'linux', architecture: 'x86_64' },
      resources: { nanoCpus: 2e9, memoryBytes: 4e9 },
      engine: { version: '0.1.0', labels: {} },
    },
    status: { state: 'ready' as const, message: '', address: `10.9.0.${index}` },
    tls: wantedTls({ rootCa }),
  });
  return {
    cluster: {
      id: 'cluster0'.padEnd(25, '0') as never,
      spec: { Name: 'default' },
      joinTokens: { worker: 'SWMTKN-1-w', manager: 'SWMTKN-1-m' },
      rootCa,
      addressPools: ['10.0.0.0/8'],
      subnetSize: 16,
      dataPathPort: 4789,
    },
    nodes: [
      {
        ...node(managerId, 1, 'node-1'),
        spec: { Role: 'manager', Availability: 'active' },
        manager: { raftId: 'r1', address: '10.9.0.1:2377', reachability: 'reachable' },
      },
      { ...node(workerId, 2, 'node-2'), spec: { Role: 'worker', Availability: 'active' } },
    ],
    networks: [
      {
        id: 'ingress'.padEnd(25, '0') as never,
        spec: { Name: 'ingress', Driver: 'overlay', Ingress: true },
        blocks: {},
      },
    ],
  };
}

export interface TestApi {
  store: MemoryStore;
  telemetry: Telemetry;
  history: EventHistory;
  stats: StatsCollector;
  traffic: TrafficFeed;
  socketPath: string;
  call(
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<{ status: number; body: unknown }>;
  close(): Promise<void>;
}

export async function openTestApi(
  objects: PlainObjects,
  engines?: EngineDirectory,
  more: Partial<ApiDependencies> = {},
): Promise<TestApi> {
  const folder = mkdtempSync(join(tmpdir(), 'enxame-api-'));
  const socketPath = join(folder, 'manager.sock');
  const store = new MemoryStore(objects);
  const telemetry = createTelemetry({});
  await telemetry.start();
  const clock = more.clock ?? { nowMs: () => testTimeMs };
  const reports = more.reports ?? new NodeReports();
  const traffic = new TrafficFeed({ store, reports, clock });
  const stats = new StatsCollector({ store, telemetry, traffic, clock });
  const history = new EventHistory(join(folder, 'events'), clock, () => undefined);
  history.start(store);
  const duties: Duty[] = [traffic];
  const listener: ApiListener = await createApiListener({
    // Share the store between fault domains, as the real manager does.
    store: sharedBy(more.faults ?? undivided, store),
    config: { address: '10.9.0.1', clusterPort: 2377, managerSocket: socketPath } as NodeConfig,
    clock,
    newId: countingIds(),
    randomBytes: (length) => Buffer.alloc(length, 1),
    leadership: {
      leaderId: () => 'r1',
      leaderNode: () => store.view().nodes.get(managerId),
      leading: true,
      current: () => Promise.resolve(),
    },
    telemetry,
    history,
    stats,
    reports,
    traffic,
    engines: engines ?? {
      engineAddress: () => undefined,
      tls: () => ({ keyPem: '', certificatePem: '', rootCertificatePem: '' }),
    },
    log: () => undefined,
    latencies: {},
    isLeaving: () => false,
    leaseWait: () => Infinity,
    loops: () => [],
    leaderStore: store,
    addDuties: (added) => duties.push(...added),
    snapshot: () => ({ nodeId: managerId, index: store.view().index, term: 1, chunks: [] }),
    ...more,
  });
  await listener.listen(socketPath);
  for (const duty of duties) await duty.start(1, new AbortController().signal);
  return {
    store,
    telemetry,
    history,
    stats,
    traffic,
    socketPath,
    call(method, path, body, headers) {
      const versioned = /^\/v\d/.test(path) ? path : `/v1.50${path}`;
      return call({ socketPath, method, path: versioned, headers }, body);
    },
    async close() {
      for (const duty of duties) await duty.stop();
      await listener.close();
      await history.stop();
      await telemetry.close();
      rmSync(folder, { recursive: true, force: true });
    },
  };
}

function call(
  target: { socketPath: string; method: string; path: string; headers?: Record<string, string> | undefined },
  body?: unknown,
): Promise<{ status: number; body: unknown }> {
  return new Promise((resolve, reject) => {
    const request = httpRequest({ ...target, agent: false }, (answer) => {
      const chunks: Buffer[] = [];
      answer.on('data', (chunk: Buffer) => chunks.push(chunk));
      answer.on('end', () => {
        const isJson = (answer.headers['content-type'] ?? '').includes('json') && chunks.length > 0;
        // Streams are binary, and latin1 preserves each byte.
        const text = Buffer.concat(chunks).toString(isJson ? 'utf8' : 'latin1');
        resolve({ status: answer.statusCode ?? 0, body: isJson ? (JSON.parse(text) as unknown) : text });
      });
    });
    request.on('error', reject);
    request.end(body === undefined ? undefined : typeof body === 'string' ? body : JSON.stringify(body));
  });
}
