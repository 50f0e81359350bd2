/** Calls to the Docker API of this node's manager, used when the node joins or leaves a cluster. */
import { EnxameError } from '#libs/model';
import type { NodeStatus } from '../node/node-status.js';
import { callManager, type ManagerAnswer } from '../node/manager-socket.js';
import type { ManagerCounts } from './leave-messages.js';
import type { SwarmInitDto } from '../engine/front-door/swarm-requests.dto.js';
import { until } from '../node/until.js';

interface ApiObject {
  ID: string;
  Version: { Index: number };
  Spec: Record<string, unknown>;
}

interface ApiNode extends ApiObject {
  ManagerStatus?: { Reachability: string };
}

const callWaitMs = 10_000;
const countWaitMs = 3_000;
const resignWaitMs = 10_000;
const voteWaitMs = 10_000;
const pollMs = 100;

export class ManagerApi {
  readonly #socketPath: string;

  constructor(socketPath: string) {
    this.#socketPath = socketPath;
  }

  /** Applies the settings of the init request to the new cluster. */
  async adjust(request: SwarmInitDto): Promise<void> {
    const asked = withoutZeros(request.Spec ?? {});
    if (asked !== undefined) {
      const { Spec, Version } = await this.#read<ApiObject>('/swarm');
      await this.#post(`/swarm/update?version=${Version.Index}`, merge(Spec, asked));
    }
    const { Availability } = request;
    if (Availability && Availability !== 'active') {
      await this.#updateSelf('self', { Availability });
    }
  }

  /** Undefined if the managers cannot answer. */
  async countManagers(): Promise<ManagerCounts | undefined> {
    try {
      const nodes = await this.#read<ApiNode[]>('/nodes', countWaitMs);
      const managers = nodes.flatMap(({ ManagerStatus }) => (ManagerStatus ? [ManagerStatus] : []));
      const count = (reachability: string): number =>
        managers.filter(({ Reachability }) => Reachability === reachability).length;
      return { reachable: count('reachable'), unreachable: count('unreachable') };
    } catch (error) {
      if (error instanceof EnxameError) return undefined;
      throw error;
    }
  }

  /**
   * Demotes this manager before it leaves, so that the others do not wait for a member that never returns. Does nothing
   * if it is the only reachable manager or the others do not answer in time, because the user has passed `--force`.
   */
  async resign(status: NodeStatus): Promise<void> {
    const { nodeId } = status;
    const counts = await this.countManagers();
    if (nodeId === undefined || counts === undefined || counts.reachable < 2) return;
    try {
      await this.#updateSelf(nodeId, { Role: 'worker' });
      const isDemoted = async (): Promise<boolean> =>
        (await this.#read<ApiNode>(`/nodes/${nodeId}`)).ManagerStatus === undefined;
      await until(resignWaitMs, isDemoted, pollMs);
    } catch (error) {
      // A manager that has been removed from the Raft group can no longer read, so this error usually means that the
      // demotion is complete.
      if (!(error instanceof EnxameError)) throw error;
    }
  }

  /**
   * Waits, up to a timeout, until this node's manager is a Raft voter. Until then it adds no fault tolerance: losing
   * another manager may cost the cluster its leader, although there seem to be enough managers.
   */
  async untilVoting(nodeId: string): Promise<void> {
    await until(voteWaitMs, () => this.#isVoting(nodeId), pollMs);
  }

  async #isVoting(nodeId: string): Promise<boolean> {
    try {
      const { ManagerStatus } = await this.#read<ApiNode>(`/nodes/${nodeId}`, countWaitMs);
      return ManagerStatus?.Reachability === 'reachable';
    } catch (error) {
      // The manager is still starting.
      if (error instanceof EnxameError) return false;
      throw error;
    }
  }

  async #updateSelf(id: string, change: Record<string, unknown>): Promise<void> {
    const { Spec, Version, ID } = await this.#read<ApiNode>(`/nodes/${id}`);
    await this.#post(`/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, ...change });
  }

  async #read<T>(path: string, waitMs = callWaitMs): Promise<T> {
    const answer = await callManager(this.#socketPath, { method: 'GET', path, waitMs });
    return checked(answer) as T;
  }

  async #post(path: string, body: unknown): Promise<void> {
    checked(await callManager(this.#socketPath, { method: 'POST', path, body, waitMs: callWaitMs }));
  }
}

function checked({ status, body }: ManagerAnswer): unknown {
  if (status < 300) return body;
  const { message } = (body ?? {}) as { message?: string };
  const code = status === 400 ? 'invalid-argument' : status === 501 ? 'not-implemented' : 'unavailable';
  throw new EnxameError(code, message ?? `the manager returned HTTP status ${status}`);
}

/**
 * Removes zero values, because Docker's CLI sends every field, with zero for those that were not set. Undefined if
 * nothing is left.
 */
export function withoutZeros(value: unknown): unknown {
  if (value === null || value === undefined || value === 0 || value === '' || value === false)
    return undefined;
  if (Array.isArray(value)) return value.length === 0 ? undefined : value;
  if (typeof value !== 'object') return value;
  const kept = Object.entries(value).flatMap(([name, member]) => {
    const rest = withoutZeros(member);
    return rest === undefined ? [] : [[name, rest] as const];
  });
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}

function merge(base: unknown, change: unknown): unknown {
  const isObject = (value: unknown): value is Record<string, unknown> =>
    typeof value === 'object' && value !== null && !Array.isArray(value);
  if (!isObject(base) || !isObject(change)) return change;
  const merged: Record<string, unknown> = { ...base };
  for (const [name, member] of Object.entries(change)) merged[name] = merge(base[name], member);
  return merged;
}
