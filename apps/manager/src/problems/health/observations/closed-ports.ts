/** Finds the routes whose task does not listen where the gateway connects, even if no request has failed yet. */
import type { ClusterView, Service } from '#libs/model';
import { aboutService, problem, type Identified } from '#libs/status';
import { routesIn } from '../../../traffic/gateway/cluster-routes.js';
import { gatewayEndpoints } from '../../../traffic/gateway/gateway-endpoints.js';
import type { findListeners } from '../../../traffic/gateway/route-listeners.js';
import { wrongPort } from './wrong-port.js';

/** The time that a program gets to open its port. */
const startMs = 10_000;
/** The most routes that one call checks. Open ports are remembered, so later calls get to the other routes. */
const questionsMax = 32;

type Ask = (view: ClusterView, service: Readonly<Service>, route: string) => ReturnType<typeof findListeners>;

export class ClosedPorts {
  readonly #ask: Ask;
  /** The combinations of task, route and port that were seen open. */
  #open = new Set<string>();

  constructor(ask: Ask) {
    this.#ask = ask;
  }

  /** Returns at most one finding for each service. */
  async findings(view: ClusterView, nowMs: number): Promise<Identified[]> {
    const routes = [...view.services.all()].flatMap((service) => routesToCheck(view, service, nowMs));
    this.#open = new Set(routes.map(({ key }) => key).filter((key) => this.#open.has(key)));
    const found = new Map<string, Identified>();
    const check = async ({ service, route, key }: (typeof routes)[number]): Promise<void> => {
      const answer = await this.#ask(view, service, route);
      if (answer === undefined) return;
      const fault = wrongPort(service.spec, answer.port, answer.listeners);
      if (fault === undefined) return void this.#open.add(key);
      const { Name: name } = service.spec;
      const what = `Requests to service ${name} cannot succeed on route ${route}. ${fault.text}`;
      const logs = `enxame logs ${name} --tail 20`;
      found.set(name, aboutService('requests', name, problem(what, ...fault.commands, logs)));
    };
    await Promise.all(
      routes
        .filter(({ key }) => !this.#open.has(key))
        .slice(0, questionsMax)
        .map(check),
    );
    return [...found.values()];
  }
}

function routesToCheck(view: ClusterView, service: Readonly<Service>, nowMs: number) {
  const own = (routesIn(view).get(service.id)?.routes ?? []).filter(
    ({ target, isClosed }) => !isClosed && target?.serviceId === service.id,
  );
  if (own.length === 0) return [];
  const endpoint = gatewayEndpoints(view, service.id).find(
    ({ revisionId }) => revisionId === service.revisionId,
  );
  const task = endpoint && view.tasks.get(endpoint.taskId);
  if (task === undefined || Math.abs(nowMs - task.status.atMs) < startMs) return [];
  return own.map(({ name, target }) => ({ service, route: name, key: `${task.id} ${name} ${target?.port}` }));
}
