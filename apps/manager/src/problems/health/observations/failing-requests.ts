/** Finds the services whose requests fail at the gateway, and asks one of their tasks where it listens. */
import {
  scaleRangeOf,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceId,
  type TrafficReport,
} from '#libs/model';
import { aboutService, problem, type Identified } from '#libs/status';
import type { EngineClient } from '../../../api/engine/engine-client.js';
import { routesIn } from '../../../traffic/gateway/cluster-routes.js';
import { findListeners } from '../../../traffic/gateway/route-listeners.js';
import { RequestWindow, requestWindow } from './request-window.js';
import { wrongPort, type PortFault } from './wrong-port.js';

const answerLifeMs = 30_000;
const hang = { countMin: 10, spanMsMin: 15_000, lifeMs: 60_000 };
const routesPerServiceMax = 1_000;

interface Watched {
  routes: Map<string, RequestWindow>;
  /** When the counts were last dropped. */
  resetAtMs?: number;
  /** Requests were failing when counting began, and too few have succeeded since to clear the service. */
  isSuspect?: boolean;
  /** By gateway: the requests that wait for an answer. */
  waiting?: Map<string, number>;
  /** The requests that have piled up or been given up since the last answer. */
  stuck?: { count: number; sinceMs: number; atMs: number };
  port?: { askedAtMs: number; fault: Promise<PortFault | undefined> };
}

export class FailingRequests {
  readonly #client: Pick<EngineClient, 'call'>;
  readonly #startedAtMs: number;
  readonly #services = new Map<ServiceId, Watched>();

  constructor(client: Pick<EngineClient, 'call'>, startedAtMs: number) {
    this.#client = client;
    this.#startedAtMs = startedAtMs;
  }

  add(report: TrafficReport, nowMs: number, nodeId = ''): void {
    for (const [id, { routes = {}, revisions = {} }] of Object.entries(report.services)) {
      const watched: Watched = this.#services.get(id as ServiceId) ?? { routes: new Map() };
      this.#services.set(id as ServiceId, watched);
      const sum = (key: 'requests' | 'errors' | 'abandoned' | 'waiting'): number =>
        Object.values(revisions).reduce((all, each) => all + (each[key] ?? 0), 0);
      const growth = sum('abandoned') + sum('waiting') - (watched.waiting?.get(nodeId) ?? sum('waiting'));
      (watched.waiting ??= new Map()).set(nodeId, sum('waiting'));
      const { count = 0, sinceMs = nowMs } = watched.stuck ?? {};
      if (sum('requests') > sum('abandoned') + sum('errors') || count + growth <= 0) delete watched.stuck;
      else if (growth !== 0) watched.stuck = { count: count + growth, sinceMs, atMs: nowMs };
      for (const [name, counts] of Object.entries(routes)) {
        if (counts.requests === 0) continue;
        if (!watched.routes.has(name) && watched.routes.size < routesPerServiceMax)
          watched.routes.set(name, new RequestWindow());
        watched.routes.get(name)?.add(counts, nowMs);
      }
    }
  }

  /** Discards the service's counts. Call when the cause of its earlier errors is known to be gone. */
  reset(id: ServiceId, nowMs: number): void {
    if (this.#services.has(id)) this.#services.set(id, { routes: new Map(), resetAtMs: nowMs });
  }

  /**
   * Restarts counting, but remembers whether requests were failing. Call after a change of the service, which may or
   * may not have fixed its errors.
   */
  recount(id: ServiceId, nowMs: number): void {
    const watched = this.#services.get(id);
    if (watched === undefined) return;
    const isSuspect =
      (watched.isSuspect === true && this.isUnsure(id, nowMs)) ||
      [...watched.routes.values()].some((window) => window.judge(nowMs).verdict === 'failing');
    this.#services.set(id, { routes: new Map(), resetAtMs: nowMs, isSuspect });
  }

  /** Call if the service's requests were failing under the previous leader. */
  suspect(id: ServiceId): void {
    this.#services.set(id, { routes: new Map(), ...this.#services.get(id), isSuspect: true });
  }

  /** True if too few requests have arrived since counting began to say that the service works. */
  isUnsure(id: ServiceId, nowMs: number): boolean {
    const watched = this.#services.get(id);
    if (nowMs - (watched?.resetAtMs ?? this.#startedAtMs) > requestWindow.maxMs) return false;
    const judged = Array.from(watched?.routes.values() ?? [], (window) => window.judge(nowMs));
    return (
      !judged.some(({ verdict }) => verdict === 'fine') ||
      judged.some(({ verdict, errors }) => verdict !== 'fine' && errors > 0)
    );
  }

  /**
   * With `withUnconfirmed`, also reports the services that were failing before counting began, until their requests
   * succeed, and those whose requests pile up, which may only be long polls.
   */
  findings(view: ClusterView, nowMs: number, { withUnconfirmed = false } = {}): Promise<Identified[]> {
    const found: (Identified | Promise<Identified>)[] = [];
    for (const [id, watched] of this.#services) {
      const service = view.services.get(id);
      const isStopped =
        service === undefined || (wantedReplicas(service) === 0 && scaleRangeOf(service.spec) === undefined);
      if (isStopped) {
        this.#services.delete(id);
        continue;
      }
      const judged = Array.from(watched.routes, ([route, window]) => ({ route, ...window.judge(nowMs) }));
      watched.isSuspect &&= this.isUnsure(id, nowMs) && Boolean(routesIn(view).get(id)?.statuses.length);
      const isSuspect = withUnconfirmed && watched.isSuspect;
      const [worst] = judged
        .filter(
          ({ verdict, errors }) => verdict === 'failing' || (isSuspect && verdict === 'unsure' && errors > 0),
        )
        .sort((a, b) => b.errors - a.errors);
      const { Name: name } = service.spec;
      const logs = `enxame logs ${name} --tail 20`;
      if (isSuspect && judged.length === 0) {
        const what = `Requests to service ${name} were failing, and none has shown since that it works again.`;
        const routes = `enxame routes ${name}   # shows the addresses to try`;
        found.push(aboutService('requests', name, problem(what, routes, logs)));
      }
      const { count = 0, sinceMs = 0, atMs = 0 } = watched.stuck ?? {};
      const hangs = count >= hang.countMin && nowMs - sinceMs >= hang.spanMsMin && nowMs - atMs < hang.lifeMs;
      if (worst === undefined && withUnconfirmed && hangs) {
        const what = `Requests to service ${name} hang: the last ${count} have got no answer.`;
        found.push(aboutService('requests', name, problem(what, logs)));
      }
      if (worst === undefined) continue;
      if (watched.port === undefined || nowMs - watched.port.askedAtMs > answerLifeMs)
        watched.port = { askedAtMs: nowMs, fault: this.#portFault(view, service, worst.route) };
      const route = judged.length > 1 ? ` on route ${worst.route}` : '';
      const what = `Requests to service ${name} are failing: ${worst.errors} of the last ${worst.requests}${route} got a 5xx status or no response.`;
      found.push(
        watched.port.fault.then((fault) =>
          aboutService('requests', name, {
            ...problem(fault ? `${what} ${fault.text}` : what, ...(fault?.commands ?? []), logs),
            severity: 2 * worst.errors > worst.requests ? 'critical' : 'degraded',
          }),
        ),
      );
    }
    return Promise.all(found);
  }

  async #portFault(
    view: ClusterView,
    service: Readonly<Service>,
    route: string,
  ): Promise<PortFault | undefined> {
    const found = await findListeners(this.#client, view, service, route);
    return found && wrongPort(service.spec, found.port, found.listeners);
  }
}
