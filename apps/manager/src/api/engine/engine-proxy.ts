/**
 * Proxies engine requests for a container to the engine port of its node, including hijacked connections. This makes
 * `docker exec` and `docker logs` work from any manager on any container in the cluster.
 */
import { inTimeSlices } from '#libs/concurrency';
import { proxyTo, readJson, responseOf, taskName, type Exchange } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  type ClusterStore,
  type ClusterView,
  type NodeId,
  type Task,
} from '#libs/model';
import type { EngineClient } from './engine-client.js';

const containerPath = /^\/containers\/([^/]+)(\/.*)?$/;
const execPath = /^\/exec\/([^/]+)\//;
const execsRememberedMax = 10_000;
const idPrefixLengthMin = 4;

export class EngineProxy {
  readonly #store: ClusterStore;
  readonly #client: EngineClient;
  /**
   * The node of each exec. For an exec that is not in this map, such as one created before this process started, the
   * nodes are queried.
   */
  readonly #execNodes = new Map<string, NodeId>();

  constructor(store: ClusterStore, client: EngineClient) {
    this.#store = store;
    this.#client = client;
  }

  /** Proxies a container or exec request. Returns false for any other path. */
  async answer(exchange: Exchange): Promise<boolean> {
    const exec = execPath.exec(exchange.path)?.[1];
    if (exec !== undefined) {
      await this.#passExec(exchange, decodeURIComponent(exec));
      return true;
    }
    const match = containerPath.exec(exchange.path);
    if (match?.[1] === undefined) return false;
    await this.#passContainer(exchange, decodeURIComponent(match[1]), match[2] ?? '');
    return true;
  }

  async #passContainer(exchange: Exchange, reference: string, verb: string): Promise<void> {
    const { nodeId, containerId } = await findContainer(this.#store.view(), reference);
    const target = this.#client.target(nodeId);
    const path = `/containers/${containerId}${verb}${queryOf(exchange)}`;
    if (verb === '/exec' && exchange.request.method === 'POST')
      await this.#createExec(exchange, nodeId, path);
    else await proxyTo(target, exchange, { path });
  }

  /** Reads the response to remember the exec's node, because later requests carry only the exec ID. */
  async #createExec(exchange: Exchange, nodeId: NodeId, path: string): Promise<void> {
    const body = await readJson(exchange.body, exchange.request.headers['content-length']);
    const answer = await this.#client.call(nodeId, 'POST', path, body, exchange.signal);
    const id = (answer.body as { Id?: unknown } | undefined)?.Id;
    if (typeof id === 'string') this.#rememberExec(id, nodeId);
    responseOf(exchange).json(answer.status, answer.body ?? {});
  }

  #rememberExec(id: string, nodeId: NodeId): void {
    this.#execNodes.set(id, nodeId);
    if (this.#execNodes.size <= execsRememberedMax) return;
    const [oldest] = this.#execNodes.keys();
    if (oldest !== undefined) this.#execNodes.delete(oldest);
  }

  async #passExec(exchange: Exchange, id: string): Promise<void> {
    const nodeId = this.#execNodes.get(id) ?? (await this.#findExec(id, exchange.signal));
    if (nodeId === undefined) throw new EnxameError('not-found', `No such exec instance: ${id}`);
    await proxyTo(this.#client.target(nodeId), exchange, { path: `${exchange.path}${queryOf(exchange)}` });
  }

  async #findExec(id: string, signal: AbortSignal): Promise<NodeId | undefined> {
    const path = `/exec/${encodeURIComponent(id)}/json`;
    const asked = [...this.#store.view().nodes.all()].map(async (node): Promise<NodeId | undefined> => {
      try {
        const answer = await this.#client.call(node.id, 'GET', path, undefined, signal);
        return answer.status === 200 ? node.id : undefined;
      } catch (error) {
        // Treat an unreachable node as not having the exec.
        if (error instanceof EnxameError) return undefined;
        throw error;
      }
    });
    return (await Promise.all(asked)).find((nodeId) => nodeId !== undefined);
  }
}

/**
 * Finds a container by ID, ID prefix, or the name that it shares with its task. A task ID must not match: `docker
 * inspect` tries containers first, and would then never show the task.
 */
export async function findContainer(
  view: ClusterView,
  reference: string,
): Promise<{ task: Readonly<Task>; nodeId: NodeId; containerId: string }> {
  const named = view.tasks.get(reference.slice(reference.lastIndexOf('.') + 1));
  const found =
    named !== undefined && taskName(view, named) === reference
      ? [named]
      : await inTimeSlices(tasksOfContainer(view, reference));
  const [first] = found;
  if (first?.nodeId === undefined || first.status.container === undefined) {
    throw new EnxameError('not-found', `No such container: ${reference}`);
  }
  if (found.length > 1) {
    throw invalidArgument(`Multiple IDs found with provided prefix: ${reference}`);
  }
  return { task: first, nodeId: first.nodeId, containerId: first.status.container.id };
}

/** Scans all tasks. Maintaining an index of containers on every start would cost more than these rare lookups. */
function* tasksOfContainer(view: ClusterView, idPrefix: string): Generator<void, Readonly<Task>[]> {
  const found: Readonly<Task>[] = [];
  if (idPrefix.length < idPrefixLengthMin) return found;
  for (const task of view.tasks.all()) {
    if (task.status.container?.id === idPrefix) return [task];
    if (task.status.container?.id.startsWith(idPrefix)) found.push(task);
    yield;
  }
  return found;
}

function queryOf(exchange: Exchange): string {
  const text = exchange.query.toString();
  return text === '' ? '' : `?${text}`;
}
