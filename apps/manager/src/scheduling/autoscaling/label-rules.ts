/** The rules of `enxame.scale` that depend on the gateway. Pure. */
import { hasTraefikLabels } from '#libs/gateway';
import { canScaleToZero, serviceLabels, settingsOf, type Objections, type RuleInput } from '#libs/model';
import { scaleSettingsOf } from '#libs/orchestrator';
import { gatewaySettings } from '../../traffic/gateway/gateway-settings.js';

export function* scaleRouteRule({ view, spec }: RuleInput): Objections {
  const labels = spec.Labels ?? {};
  const { range, requests, url } = settingsOf(spec).scale;
  if (range === undefined || serviceLabels.http.sites.isSetOn(spec)) return;
  if (hasTraefikLabels(labels) && gatewaySettings(view).readsTraefikLabels) return;
  const advice = hasTraefikLabels(labels)
    ? 'Run "enxame gateway enable --traefik-labels" first'
    : `Add the label ${serviceLabels.http.sites.name}`;
  if (canScaleToZero(spec) && url !== undefined)
    yield serviceLabels.scale.range.invalid(
      spec,
      `only running tasks are asked for ${serviceLabels.scale.url.name}, so a queue cannot start this service again. Use a minimum of 1`,
    );
  else if (canScaleToZero(spec) && scaleSettingsOf(spec)?.isCallable === false)
    yield serviceLabels.scale.range.invalid(
      spec,
      `scaling to zero needs a gateway route or an overlay network, so that a caller can start the service again. This service has neither. ${advice}, attach a network, or use a minimum of 1`,
    );
  else if (canScaleToZero(spec) && spec.EndpointSpec?.Ports?.length)
    yield `service ${spec.Name} will scale to zero even while its published ports are in use, and connections to them will not start it again. ${advice}, or use a minimum of 1`;
  if (requests !== undefined)
    yield serviceLabels.scale.requests.invalid(
      spec,
      `only requests that pass through the gateway are counted, but this service has no gateway route. ${advice}`,
    );
}
