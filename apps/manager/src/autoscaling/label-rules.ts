/** The rules of `enxame.scale` that depend on the gateway. Pure. */
import { hasTraefikLabels, httpLabel } from '#libs/gateway';
import { canScaleToZero, invalidLabel, scaleLabel, type LabelGroup } from '#libs/model';
import { scaleLabels } from '#libs/orchestrator';
import { gatewaySettings } from '../gateway/gateway-settings.js';

const requestsLabel = `${scaleLabel}.requests`;

export const autoscalingLabels: LabelGroup = {
  ...scaleLabels,
  check(spec, view) {
    scaleLabels.check(spec, view);
    const labels = spec.Labels ?? {};
    const [range, requests] = [labels[scaleLabel], labels[requestsLabel]];
    if (range === undefined || labels[httpLabel] !== undefined) return;
    if (hasTraefikLabels(labels) && gatewaySettings(view).readsTraefikLabels) return;
    const advice = hasTraefikLabels(labels)
      ? 'Run "enxame gateway enable --traefik-labels" first'
      : `Add the label ${httpLabel}`;
    if (canScaleToZero(spec))
      throw invalidLabel(
        scaleLabel,
        range,
        `scaling to zero needs a gateway route, so that a request can start the service again. This service has no gateway route. ${advice}, or use a minimum of 1`,
      );
    if (requests !== undefined)
      throw invalidLabel(
        requestsLabel,
        requests,
        `only requests that pass through the gateway are counted, but this service has no gateway route. ${advice}`,
      );
  },
};
