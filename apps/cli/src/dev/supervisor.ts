/**
 * The supervisor process of a local cluster: creates the nodes' networks, keeps their daemons running, and stops them
 * in order.
 */
import type { DockerNode } from '#libs/api-client';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { takeLock, type ProcessLock } from '#libs/files';
import { join } from 'node:path';
import { readIfPresent, replaceDurablySync } from '#libs/files';
import type { NodeConfig } from '#libs/model';
import type { ClusterRecord } from './cluster-index.js';
import { readEngine, waitFor } from './engine-client.js';
import { layOutDevCluster, type DevLayout, type DevNode } from './layout.js';
import { NodeProcess } from './node-process.js';
import { sweep } from './sweep.js';
import { UserError } from '../user-error.js';
import { createUnderlay } from './underlay.js';
import { socketClient } from '../api.js';

/** Long enough for an emulated machine. */
const apiTimeoutMs = 300_000;
const joinTimeoutMs = 600_000;

export function lockCluster(clusterName: string): Promise<ProcessLock | undefined> {
  return takeLock(`enxame-dev-${clusterName}`);
}

export class Supervisor {
  #record: ClusterRecord;
  readonly #lock: ProcessLock;
  layout: DevLayout;
  #processes: NodeProcess[];
  #restarted: Promise<void> | undefined;
  #stopped: Promise<void> | undefined;

  constructor(record: ClusterRecord, lock: ProcessLock) {
    this.#record = record;
    this.#lock = lock;
    this.layout = layOutDevCluster(record, record.index);
    this.#processes = this.layout.nodes.map((node) => new NodeProcess(node));
  }

  /** Resolves when the manager reports every node as ready or, in a bare cluster, when every node's API responds. */
  async start(): Promise<void> {
    await sweep(this.layout);
    this.#prepare();
    if (this.#record.bare) return this.#startBare();
    const [first, ...others] = this.#processes as [NodeProcess, ...NodeProcess[]];
    writeNodeConfig(first.node, this.#firstMembership());
    first.start();
    // Start existing members first: the managers of an existing cluster need a quorum to answer any request, including
    // that for the join tokens.
    const known = others.filter(({ node }) => hasJoined(node));
    for (const other of known) other.start();
    const fresh = others.filter((other) => !known.includes(other));
    if (fresh.length > 0) await this.#startFresh(first, fresh);
    await this.#allReady(first.node);
  }

  /** Stops the nodes of a cluster that has started, and starts them with a new record. Does not wait until they are ready. */
  restart(record: ClusterRecord): Promise<void> {
    this.#restarted = (async () => {
      if (this.#stopped) return;
      await this.#stopNodes();
      this.#record = record;
      this.layout = layOutDevCluster(record, record.index);
      this.#processes = this.layout.nodes.map((node) => new NodeProcess(node));
      this.#prepare();
      writeNodeConfig(this.layout.nodes[0]!, this.#firstMembership());
      for (const process of this.#processes) process.start();
    })();
    return this.#restarted;
  }

  #prepare(): void {
    mkdirSync(this.layout.runDir, { recursive: true });
    writeFileSync(`${this.layout.runDir}/supervisor.pid`, `${process.pid}\n`);
    createUnderlay(this.layout);
  }

  #firstMembership(): NodeConfig['membership'] {
    if (this.#record.bare) return { kind: 'none' };
    return {
      kind: 'init',
      addressPools: [this.layout.addressPool, '10.0.0.0/8'],
      subnetSize: 16,
      dataPathPort: dataPathPortIn(this.layout),
      heartbeatPeriodMs: this.#record.heartbeatPeriodMs,
    };
  }

  /** Starts the nodes that join for the first time. Managers come first in the layout. */
  async #startFresh(first: NodeProcess, fresh: readonly NodeProcess[]): Promise<void> {
    const tokens = await this.#joinTokens(first.node);
    const remoteAddresses = [`${first.node.address}:${first.node.config.clusterPort}`];
    for (const process of fresh) {
      const isManager = this.#processes.indexOf(process) < this.#record.managers;
      const token = isManager ? tokens.Manager : tokens.Worker;
      writeNodeConfig(process.node, { kind: 'join', token, remoteAddresses });
      process.start();
    }
  }

  async #startBare(): Promise<void> {
    for (const process of this.#processes) {
      writeNodeConfig(process.node, { kind: 'none' });
      process.start();
    }
    for (const { node } of this.#processes) {
      await waitFor(`the API of ${node.name} (log: ${node.logFile})`, apiTimeoutMs, async () => {
        if (!existsSync(node.config.apiSocket)) return undefined;
        await readEngine(node.config.apiSocket, '/version');
        return true;
      });
    }
  }

  async #joinTokens(node: DevNode): Promise<{ Worker: string; Manager: string }> {
    const swarm = await waitFor(`the API of ${node.name} (log: ${node.logFile})`, apiTimeoutMs, () =>
      this.#read<{ JoinTokens: { Worker: string; Manager: string } }>(node, '/swarm'),
    );
    return swarm.JoinTokens;
  }

  /**
   * Returns undefined while the node's API socket does not exist. Throws a `UserError` for failures that a retry would
   * not fix.
   */
  async #read<T>(node: DevNode, path: string): Promise<T | undefined> {
    const socketPath = node.config.apiSocket;
    if (!existsSync(socketPath)) return undefined;
    const answer = await socketClient(socketPath).text('GET', path);
    if (answer.status === 200) return JSON.parse(answer.body) as T;
    const { message } = JSON.parse(answer.body) as { message: string };
    // A manager that is still starting returns 503.
    if (answer.status !== 503) throw new UserError(`${node.name}: ${message} (log: ${node.logFile})`);
    throw new Error(message);
  }

  async #allReady(manager: DevNode): Promise<void> {
    const wanted = this.layout.nodes.map((node) => node.name);
    await waitFor(
      `${wanted.join(', ')} to join (logs: ${this.layout.stateDir}/*/daemon.log)`,
      joinTimeoutMs,
      async () => {
        const nodes = (await this.#read<DockerNode[]>(manager, '/nodes')) ?? [];
        const managers = nodes.filter(({ ManagerStatus }) => ManagerStatus?.Reachability === 'reachable');
        const ready = new Set(
          nodes.filter((node) => node.Status.State === 'ready').map((node) => node.Description.Hostname),
        );
        const apisUp = this.layout.nodes.every((node) => existsSync(node.config.apiSocket));
        const allThere = apisUp && wanted.every((name) => ready.has(name));
        return allThere && managers.length >= this.#record.managers ? true : undefined;
      },
    );
  }

  /** Stops workers before managers, so that the cluster does not start to reschedule tasks during the shutdown. */
  async #stopNodes(): Promise<void> {
    const managers = this.#processes.slice(0, this.#record.managers);
    await Promise.all(this.#processes.slice(managers.length).map((worker) => worker.stop()));
    await Promise.all(managers.map((manager) => manager.stop()));
    await sweep(this.layout);
  }

  stop(): Promise<void> {
    this.#stopped ??= (async () => {
      // Ignore a failed restart here, because the caller of `restart` reports it.
      await this.#restarted?.catch(() => undefined);
      await this.#stopNodes();
      await this.#lock.release();
      console.log(`cluster "${this.layout.name}" has stopped; its data is kept in ${this.layout.stateDir}`);
    })();
    return this.#stopped;
  }
}

/** The VXLAN port that the cluster was or will be created with. A stored cluster may have the default port. */
export function dataPathPortIn({ nodes, dataPathPort }: DevLayout): number {
  const [first] = nodes as [DevNode];
  const text = hasJoined(first) ? readIfPresent(first.configFile) : undefined;
  const membership = text === undefined ? undefined : (JSON.parse(text) as NodeConfig).membership;
  return membership?.kind === 'init' ? membership.dataPathPort : dataPathPort;
}

/** Whether the node has a certificate, and so can rejoin by itself from its state directory. */
function hasJoined(node: DevNode): boolean {
  return existsSync(join(node.config.stateDir, 'certificates', 'node-identity.pem'));
}

function writeNodeConfig(node: DevNode, membership: NodeConfig['membership']): void {
  mkdirSync(node.config.stateDir, { recursive: true, mode: 0o700 });
  mkdirSync(node.config.runDir, { recursive: true, mode: 0o700 });
  const config: NodeConfig = { ...node.config, membership };
  replaceDurablySync(node.configFile, `${JSON.stringify(config, null, 2)}\n`);
}
