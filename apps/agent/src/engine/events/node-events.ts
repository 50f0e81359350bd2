/** Converts this node's container and image changes into Docker events, for this node's API and for the cluster. */
import type { ImageStore } from '#libs/images';
import type { ClusterEvent, NodeId } from '#libs/model';
import { signalNumber, type ContainerRuntime, type ContainerState, type RuntimeEvent } from '#libs/runtime';
import type { Telemetry } from '#libs/telemetry';
import type { EngineNotice } from './notices.js';

export interface NodeEventsOptions {
  nodeId(): NodeId | undefined;
  runtime: Pick<ContainerRuntime, 'watch' | 'get' | 'list'>;
  images: Pick<ImageStore, 'watch'>;
  /** Stores recent events. */
  telemetry: Telemetry;
  nowMs(): number;
}

export class NodeEvents {
  readonly #options: NodeEventsOptions;
  readonly #listeners = new Set<(event: ClusterEvent) => void>();
  /** Event attributes by container ID, cached because a removed container can no longer be looked up. */
  readonly #attributes = new Map<string, Record<string, string>>();
  #stops: (() => void)[] = [];

  constructor(options: NodeEventsOptions) {
    this.#options = options;
  }

  start(): void {
    for (const state of this.#options.runtime.list()) this.#remember(state);
    this.#stops = [
      this.#options.runtime.watch((event) => this.#onContainer(event)),
      this.#options.images.watch(({ type, id, labels, name, atMs }) =>
        this.#publishOwn('image', type, id, { ...labels, name }, atMs),
      ),
    ];
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  /** Calls `listener` for each event of this node. Returns a function that unsubscribes. */
  watch(listener: (event: ClusterEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  publish(event: ClusterEvent): void {
    this.#options.telemetry.publishEvent(event);
    for (const listener of this.#listeners) listener(event);
  }

  /** Publishes an action of a client that the runtime does not report itself. */
  notice({ type, action, id, attributes = {} }: EngineNotice): void {
    const own = type === 'container' ? (this.#attributes.get(id) ?? {}) : {};
    this.#publishOwn(type, action, id, { ...own, ...attributes }, this.#options.nowMs());
  }

  #onContainer(event: RuntimeEvent): void {
    // Routes that change a container's networks emit their own event for each network.
    if (event.type === 'networks' || event.type === 'probe') return;
    const state = this.#options.runtime.get(event.id);
    if (state !== undefined) this.#remember(state);
    const attributes = this.#attributes.get(event.id) ?? {};
    if (event.type === 'destroy') this.#attributes.delete(event.id);
    const { action, more } = describe(event);
    if (event.type === 'die' && state?.startedAtMs !== undefined) {
      const seconds = Math.max(0, Math.floor((event.exit.finishedAtMs - state.startedAtMs) / 1_000));
      more['execDuration'] = String(seconds);
    }
    this.#publishOwn('container', action, event.id, { ...attributes, ...more }, event.atMs);
  }

  #publishOwn(
    Type: string,
    Action: string,
    ID: string,
    Attributes: Record<string, string>,
    atMs: number,
  ): void {
    const nodeId = this.#options.nodeId();
    this.publish({
      Type,
      Action,
      Actor: { ID, Attributes },
      scope: 'local',
      time: Math.floor(atMs / 1000),
      timeNano: atMs * 1_000_000,
      ...(nodeId === undefined ? {} : { nodeId }),
    });
  }

  #remember({ config }: ContainerState): void {
    this.#attributes.set(config.id, {
      ...config.labels,
      image: config.image.reference,
      name: config.name,
    });
  }
}

type ShownEvent = Exclude<RuntimeEvent, { type: 'networks' | 'probe' }>;

function describe(event: ShownEvent): { action: string; more: Record<string, string> } {
  switch (event.type) {
    case 'die':
      return {
        action: 'die',
        more: { exitCode: String(event.exit.exitCode), ...(event.restarts && { restarting: 'true' }) },
      };
    case 'kill':
      return { action: 'kill', more: { signal: String(signalNumber(event.signal)) } };
    case 'health':
      return { action: `health_status: ${event.status}`, more: {} };
    case 'rename':
      return { action: 'rename', more: { oldName: `/${event.oldName}` } };
    case 'exec_start':
      return { action: `${event.type}: ${event.argv.join(' ')}`, more: { execID: event.execId } };
    case 'exec_die':
      return { action: 'exec_die', more: { execID: event.execId, exitCode: String(event.exitCode) } };
    case 'create':
    case 'start':
    case 'stop':
    case 'restart':
    case 'pause':
    case 'unpause':
    case 'update':
    case 'destroy':
    case 'oom':
      return { action: event.type, more: {} };
  }
}
