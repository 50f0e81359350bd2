/** Waits for a command's task, and connects the client to that task's node. */
import { messageOf } from '#libs/api-client';
import { connectTo, findService } from '#libs/docker-api';
import { send, upgrade } from '#libs/http';
import {
  EnxameError,
  scaleRangeOf,
  wakePath,
  type ChannelRequest,
  type ClusterView,
  type ServiceId,
  type Task,
  type ClusterStore,
  type NodeConfig,
} from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { configToken, storeToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { Access } from '../../api/routing/index.js';
import { requireEnterable } from '../../access/tokens/policy/container-access.js';
import { chooseTask, isDownloading, isOver, taskWaitMs } from './task-choice.js';
import type { WaitingClient } from './waiting-client.js';

const pollMs = 100;
const quietWaitMs = 3_000;
const nodeTimeoutMs = 10_000;

@Injectable()
export class TaskChannels {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(EngineClient) private readonly engines: EngineClient,
  ) {}

  /** Wakes the service if it sleeps. Resolves when the channel has ended. */
  async toService(
    client: WaitingClient,
    access: Access,
    id: ServiceId,
    request: ChannelRequest,
  ): Promise<void> {
    const { store, config } = this;
    const { spec } = findService(store.view(), id);
    const maySleep = scaleRangeOf(spec)?.min === 0;
    const task = await this.#waitForTask(client, id, async (view, waitedMs) => {
      const chosen = chooseTask(view, id, {
        mayBeStarting: request.kind === 'exec' && waitedMs > quietWaitMs,
      });
      if (chosen !== undefined) return chosen;
      if (maySleep) {
        const path = `${wakePath}/${id}`;
        (
          await send({ socketPath: config.apiSocket, method: 'POST', path, timeoutMs: nodeTimeoutMs })
        ).resume();
      } else if (waitedMs > 1_000 && view.tasksOfService(id).every(isOver)) {
        const advice =
          request.kind === 'exec'
            ? `To use a new task: enxame run ${spec.Name} -- COMMAND`
            : `For the cause: enxame why ${spec.Name}`;
        throw new EnxameError('failed-precondition', `service ${spec.Name} has no running task. ${advice}`);
      }
      return undefined;
    });
    // The task may be of an earlier revision, with more privileges than the service has now.
    requireEnterable(store.view(), access, task.revisionId);
    await this.#join(client, task, { ...request, ...(maySleep && { keepsAwake: id }) });
  }

  async toRun(client: WaitingClient, id: ServiceId): Promise<void> {
    const task = await this.#waitForTask(client, id, async (view) => {
      const tasks = view.tasksOfService(id);
      const failed = tasks.find(isOver);
      if (failed === undefined) return tasks.find(({ status }) => status.state === 'ready');
      throw new EnxameError(
        'failed-precondition',
        `cannot start the command: ${failed.status.error ?? 'its task was stopped'}`,
      );
    });
    await this.#join(client, task, { kind: 'run' });
  }

  async #waitForTask(
    client: WaitingClient,
    id: ServiceId,
    find: (view: ClusterView, waitedMs: number) => Promise<Readonly<Task> | undefined>,
  ): Promise<Readonly<Task>> {
    const startedAtMs = performance.now();
    for (;;) {
      const view = this.store.view();
      if (view.services.get(id) === undefined) throw new EnxameError('not-found', 'the service was removed');
      const waitedMs = performance.now() - startedAtMs;
      const found = await find(view, waitedMs);
      if (found !== undefined) return found;
      const coming = view.tasksOfService(id).find((task) => !isOver(task));
      const reason = coming?.status.error ?? coming?.waitsFor ?? `it is ${coming?.status.state ?? 'new'}`;
      if (waitedMs > taskWaitMs && !(coming && isDownloading(coming)))
        throw new EnxameError('deadline-exceeded', `the task did not start in time: ${reason}`);
      if (waitedMs > quietWaitMs) client.notify(`Waiting for the task: ${reason}`);
      await sleep(pollMs, undefined, { signal: client.gone });
    }
  }

  async #join(
    client: WaitingClient,
    { nodeId, status }: Readonly<Task>,
    json: ChannelRequest,
  ): Promise<void> {
    const node = this.store.view().nodes.get(nodeId ?? '');
    if (node === undefined) throw new EnxameError('not-found', `node ${nodeId} is not part of this cluster`);
    client.gone.throwIfAborted();
    const connection = await connectTo(this.engines.target(node.id), nodeTimeoutMs);
    const path = `/containers/${encodeURIComponent(status.container?.id ?? '')}/channel`;
    const refusal = await upgrade(connection, { path, json, timeoutMs: nodeTimeoutMs });
    if (refusal !== undefined)
      throw new EnxameError('unavailable', `node ${node.description.hostname}: ${messageOf(refusal.text)}`);
    await client.join(connection);
  }
}
