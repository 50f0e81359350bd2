/**
 * While a deployment holds a rollout whose new tasks answer with errors, gateways treat those like a canary's: they retry
 * on an old task, and still count the error. So a slow starter can recover without failing visitors meanwhile. Tasks that
 * hang are left to the usual balancing, which avoids them. Pure.
 */
import type { EndpointsItem, GatewayEndpoint, Route } from '#libs/gateway';
import { stackLabel, type ClusterView, type Service, type ServiceId } from '#libs/model';
import {
  deployments,
  errorsText,
  heldSteps,
  holdOnRollout,
  type Deployment,
} from '../../releases/deployments/deployment-table.js';

export const failingServices = (deployment: Readonly<Deployment> | undefined): ServiceId[] =>
  heldSteps(deployment).flatMap(({ text, objectId }) => (text === errorsText ? (objectId as ServiceId) : []));

/** A split would move sticky clients off their tasks. */
export function hasFailingVersion(view: ClusterView, id: string, routes: readonly Route[]): boolean {
  const service = view.services.get(id);
  const deployment = deployments.find(view, 'open', service?.spec.Labels?.[stackLabel] ?? '');
  if (service === undefined || !failingServices(deployment).includes(service.id)) return false;
  const own = routes.filter(({ target }) => target?.serviceId === id);
  return (
    holdOnRollout(view, service) === 'failing' && own.length > 0 && own.every(({ target }) => !target!.sticky)
  );
}

export const withSplits = (routes: readonly Route[], id: string): Route[] =>
  routes.map((route) =>
    route.target?.serviceId === id ? { ...route, target: { ...route.target, splits: true } } : route,
  );

export function shareOfFailing(
  { revisionId }: Readonly<Service>,
  endpoints: readonly GatewayEndpoint[],
): EndpointsItem['traffic'] {
  const count = endpoints.filter((each) => each.revisionId === revisionId).length;
  return { revisionId, percent: Math.round((100 * count) / Math.max(1, endpoints.length)), isFailing: true };
}
