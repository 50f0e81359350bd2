/** Engine metrics under dockerd's names: object counts, actions and their durations. */
import type { Route } from '#libs/docker-api';
import type { Machine } from '../engine/system/machine.js';
import type { NodeCounts, NodeStatus } from '../node/node-status.js';
import { emptyHistogram, observe } from '#libs/model';
import type { RuntimeEvent } from '#libs/runtime';
import { labelsText, type Exposition } from './exposition.js';

/** Routes that dockerd times, by family and `action`. */
const timed: Readonly<Record<string, readonly [family: string, action: string]>> = {
  'POST /containers/create': ['container', 'create'],
  'POST /containers/:id/start': ['container', 'start'],
  'DELETE /containers/:id': ['container', 'delete'],
  'GET /containers/:id/changes': ['container', 'changes'],
  'POST /commit': ['container', 'commit'],
  'POST /networks/create': ['network', 'create'],
  'DELETE /networks/:id': ['network', 'delete'],
  'POST /images/create': ['image', 'pull'],
  'DELETE /images/:name+': ['image', 'delete'],
  'GET /info': ['host_info', 'system_info'],
  'GET /version': ['host_info', 'system_version'],
};
const eventStream = 'GET /events';

export class EngineMetrics {
  /** By route. All series exist from the start, because a rate misses the first increase of one that appears later. */
  readonly #actions = new Map(
    Object.entries(timed).map(([route, [family, action]]) => [
      route,
      { family, action, histogram: emptyHistogram() },
    ]),
  );
  #events = 0;
  /** The number of open event streams. */
  #subscribers = 0;
  readonly #probes = { all: 0, failed: 0 };
  readonly #builds = { all: 0, failed: 0 };

  /** Wraps routes, to time and count them where dockerd does. */
  timing(routes: readonly Route[]): Route[] {
    return routes.map((route) => {
      if (`${route.method} ${route.path}` === eventStream) return this.#counted(route);
      const action = this.#actions.get(`${route.method} ${route.path}`);
      if (action === undefined) return route;
      return {
        ...route,
        handler: async (request, response) => {
          const startedAtMs = performance.now();
          await route.handler(request, response);
          observe(action.histogram, (performance.now() - startedAtMs) / 1000);
        },
      };
    });
  }

  #counted(route: Route): Route {
    return {
      ...route,
      handler: async (request, response) => {
        this.#subscribers++;
        try {
          await route.handler(request, response);
        } finally {
          this.#subscribers--;
        }
      },
    };
  }

  /** Counts a container event or a health probe. */
  count(event: RuntimeEvent): void {
    if (event.type !== 'probe') {
      this.#events++;
      return;
    }
    this.#probes.all++;
    if (!event.hasPassed) this.#probes.failed++;
  }

  countBuild(hasFailed: boolean): void {
    this.#builds.all++;
    if (hasFailed) this.#builds.failed++;
  }

  add(
    out: Exposition,
    now: { counts: NodeCounts; status: NodeStatus; machine: Machine; version: string },
  ): void {
    const { counts, status, machine, version } = now;
    for (const state of ['running', 'paused', 'stopped'] as const) {
      out.add('gauge', 'engine_daemon_container_states_containers', labelsText({ state }), counts[state]);
    }
    const info = {
      version,
      architecture: machine.architecture,
      graphdriver: 'overlay2',
      kernel: machine.kernelVersion,
      os: machine.operatingSystem,
      os_type: 'linux',
      os_version: machine.operatingSystemVersion,
      daemon_id: status.nodeId ?? '',
    };
    out.add('gauge', 'engine_daemon_engine_info', labelsText(info), 1);
    out.add('gauge', 'engine_daemon_engine_cpus_cpus', '', machine.cpus);
    out.add('gauge', 'engine_daemon_engine_memory_bytes', '', machine.memoryBytes);
    out.add('gauge', 'engine_daemon_events_subscribers_total', '', this.#subscribers);
    const counters = {
      engine_daemon_events_total: this.#events,
      engine_daemon_health_checks_total: this.#probes.all,
      engine_daemon_health_checks_failed_total: this.#probes.failed,
      builder_builds_triggered_total: this.#builds.all,
    };
    for (const [name, value] of Object.entries(counters)) out.add('counter', name, '', value);
    // dockerd has more reasons, all of which are Dockerfile errors.
    const reason = labelsText({ reason: 'error_processing_commands_error' });
    out.add('counter', 'builder_builds_failed_total', reason, this.#builds.failed);
    for (const { family, action, histogram } of this.#actions.values()) {
      if (family === 'host_info')
        out.addHistogram('engine_daemon_host_info_functions_seconds', { function: action }, histogram);
      else out.addHistogram(`engine_daemon_${family}_actions_seconds`, { action }, histogram);
    }
  }
}
