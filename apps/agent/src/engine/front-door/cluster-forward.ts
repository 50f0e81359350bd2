/** Decides which requests concern the cluster, and forwards them to this node's manager process. */
import { type Exchange, forEarlierNode, proxyTo, requireJsonSize } from '#libs/docker-api';
import {
  EnxameError,
  isEnxameError,
  managerOfNode,
  type ManagerFailure,
  type NodeConfig,
  splitHostPort,
} from '#libs/model';
import { callManager, readManagerFailure, type ManagerCall } from '../../node/manager-socket.js';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineIdentity } from './peer.js';
import type { NodeStatus } from '../../node/node-status.js';

const clusterPath = /^\/(services|tasks|nodes|swarm|secrets|configs|enxame\/v1)(\/|$)/;
const containerPath = /^\/containers\/([^/]+)(?:\/|$)/;
const containerVerbs = new Set(['json', 'create', 'prune']);
const execPath = /^\/exec\/([^/]+)\//;

const notManager =
  "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager.";
const notInSwarm =
  'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';

const managerWaitMs = 3_000;
const managerRetryMs = 50;
const elsewhereConnectMs = 1_000;

export interface LocalContainers {
  /** Looks for a container by full id, unique prefix or name. */
  hasContainer(reference: string): boolean;
  hasExec(id: string): boolean;
}

/** True for paths about the cluster. A manager answers them, except `/swarm/init`, `join` and `leave`. */
export function isClusterPath(path: string): boolean {
  return clusterPath.test(path);
}

/** True for a container or exec that this node does not have. */
export function isElsewhere(path: string, local: LocalContainers): boolean {
  const exec = execPath.exec(path);
  if (exec?.[1] !== undefined) return !local.hasExec(decode(exec[1]));
  const container = containerPath.exec(path);
  if (container?.[1] === undefined || containerVerbs.has(container[1])) return false;
  return !local.hasContainer(decode(container[1]));
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // The router reports malformed escapes itself.
    return text;
  }
}

export class ClusterForward {
  readonly #config: NodeConfig;
  readonly #status: () => NodeStatus;
  readonly #identity: () => EngineIdentity | undefined;

  constructor(config: NodeConfig, status: () => NodeStatus, identity: () => EngineIdentity | undefined) {
    this.#config = config;
    this.#status = status;
    this.#identity = identity;
  }

  hasManager(): boolean {
    return this.#status().role === 'manager';
  }

  /**
   * Forwards the exchange to this node's manager or, if that is not responding, to another manager. Any manager can
   * answer, so a client need not know which ones are up.
   */
  async pass(exchange: Exchange): Promise<void> {
    // Reject an oversized body here. The manager would close the connection partway through it, which looks as if the
    // manager were down.
    requireJsonSize(exchange.request.headers['content-length']);
    return this.#pass(exchange, {}, () => this.#forwardToOthers(exchange));
  }

  /** Passes another manager's request to the manager of this node, and never on to a third one. */
  passHere(exchange: Exchange, path: string): Promise<void> {
    return this.#pass(exchange, { path }, () => Promise.resolve(false));
  }

  /** Retries briefly before reporting an error, because a killed manager is restarted quickly. */
  async #pass(
    exchange: Exchange,
    options: { path?: string },
    elsewhere: () => Promise<boolean>,
  ): Promise<void> {
    this.requireManager();
    const giveUpAt = performance.now() + managerWaitMs;
    for (;;) {
      try {
        return await proxyTo({ socketPath: this.#config.managerSocket }, exchange, options);
      } catch (error) {
        if (!isAway(error, exchange)) throw this.#explained(error);
        if (await elsewhere()) return;
        if (this.#failure() !== undefined || performance.now() >= giveUpAt) throw this.#explained(error);
        await sleep(managerRetryMs);
      }
    }
  }

  /** Returns false if no other manager could be reached, in which case the request has had no effect. */
  async #forwardToOthers(exchange: Exchange): Promise<boolean> {
    const identity = this.#identity();
    const { nodeId, managers } = this.#status();
    if (identity === undefined) return false;
    const tls = { ca: identity.rootCertificatePem, cert: identity.certificatePem, key: identity.keyPem };
    for (const manager of managers) {
      if (!manager.enginePort || manager.nodeId === '' || manager.nodeId === nodeId) continue;
      const { host } = splitHostPort(manager.address);
      const target = { host, port: manager.enginePort, tls: { ...tls, servername: manager.nodeId } };
      try {
        const path = `${managerOfNode}${forEarlierNode(exchange.request.url ?? '')}`;
        await proxyTo(target, exchange, { path, connectWaitMs: elsewhereConnectMs });
        return true;
      } catch (error) {
        if (!isAway(error, exchange)) throw error;
      }
    }
    return false;
  }

  /**
   * Sends a GET to this node's manager and returns its JSON response. Retries for part of `waitMs` while the manager is
   * starting.
   */
  read(path: string, waitMs: number): Promise<{ status: number; body: unknown }> {
    return this.call('GET', path, waitMs);
  }

  /** Sends a request to the manager of this node, as `read` does. */
  async call(
    method: ManagerCall['method'],
    path: string,
    waitMs: number,
    sent?: unknown,
  ): Promise<{ status: number; body: unknown }> {
    this.requireManager();
    const giveUpAt = performance.now() + Math.min(waitMs, managerWaitMs);
    for (;;) {
      try {
        return await callManager(this.#config.managerSocket, { method, path, waitMs, body: sent });
      } catch (error) {
        if (this.#failure() !== undefined || performance.now() >= giveUpAt) throw this.#explained(error);
        await sleep(managerRetryMs);
      }
    }
  }

  /**
   * `docker swarm unlock`. If the key is accepted, waits up to `waitMsMax` until the manager serves the cluster and the
   * node is active. Returns the manager's answer even if that wait times out.
   */
  async unlock(sent: unknown, waitMsMax: number): Promise<{ status: number; body: unknown }> {
    const answer = await this.call('POST', '/swarm/unlock', waitMsMax, sent ?? {});
    const giveUpAt = performance.now() + waitMsMax;
    while (answer.status === 200 && performance.now() < giveUpAt) {
      const shown = await callManager(this.#config.managerSocket, {
        method: 'GET',
        path: '/swarm',
        waitMs: giveUpAt - performance.now(),
      }).catch(() => undefined);
      if (shown?.status === 200 && this.#status().state === 'active') break;
      await sleep(managerRetryMs);
    }
    return answer;
  }

  requireManager(): void {
    const status = this.#status();
    if (status.role === 'manager') return;
    throw new EnxameError('not-manager', status.state === 'inactive' ? notInSwarm : notManager);
  }

  #explained(error: unknown): unknown {
    if (!isEnxameError(error) || error.code !== 'unavailable') return error;
    const failure = this.#failure();
    if (failure) {
      // Damaged data is permanent. Any other failure may be temporary, and the manager will be restarted.
      const code = failure.code === 'data-damaged' ? failure.code : 'not-manager';
      return new EnxameError(code, `this node's manager cannot start: ${failure.message}`);
    }
    return new EnxameError('not-manager', "this node's manager is not responding; it may be starting", {
      cause: error,
    });
  }

  #failure(): ManagerFailure | undefined {
    return readManagerFailure(this.#config);
  }
}

/** True if no manager received the request, so that it is safe to retry. */
function isAway(error: unknown, exchange: Exchange): boolean {
  return isEnxameError(error) && error.code === 'unavailable' && !exchange.body.readableDidRead;
}
