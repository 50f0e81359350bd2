/** Admission rules for the gateway's own labels. Pure. */
import { hasTraefikLabels, redirectTargetOf } from '#libs/gateway';
import {
  guards,
  invalidArgument,
  serviceLabels,
  settingsOf,
  type Objections,
  type RuleInput,
} from '#libs/model';
import { routesIn } from './cluster-routes.js';

const labels = serviceLabels.http;

/** Like `guardRule`, for a Traefik router that stays and whose middlewares check who may enter. */
function* droppedMiddlewares({ view, spec, before, isRollback }: RuleInput): Objections {
  if (before === undefined || isRollback || !hasTraefikLabels(before.spec.Labels ?? {})) return;
  const [had, has] = [before.spec, spec].map(({ Labels = {} }) =>
    Object.keys(Labels).map((name) => name.toLowerCase()),
  );
  for (const { name, middlewares } of routesIn(view).get(before.id)?.routes ?? []) {
    const router = `traefik.http.routers.${name.replace(/@.*/, '').toLowerCase()}.`;
    const label = `${router}middlewares`;
    const isGuarded = middlewares.some(({ kind }) =>
      ['basic-auth', 'forward-auth', 'allow-list'].includes(kind),
    );
    if (
      isGuarded &&
      had!.includes(label) &&
      !has!.includes(label) &&
      has!.some((each) => each.startsWith(router))
    )
      yield invalidArgument(
        `the site of ${spec.Name} would lose its password or allow list without the label ${label}. Keep the label (in a Compose file, under deploy.labels), or set it to an empty value`,
      );
  }
}

export function* siteRule(input: RuleInput): Objections {
  const { spec } = input;
  yield* droppedMiddlewares(input);
  const { sites = [], redirectFrom } = settingsOf(spec).http;
  if (redirectFrom && sites.length > 0) {
    const served = redirectFrom.find((name) => sites.some(({ host }) => host === name));
    if (served) yield labels.redirectFrom.invalid(spec, `${served} is also in ${labels.sites.name}`);
    if (redirectTargetOf(sites) === undefined)
      yield labels.redirectFrom.invalid(
        spec,
        `${labels.sites.name} needs a host name without "*" to redirect to`,
      );
  }
  for (const { label: guard } of guards.filter((each) => each.protects === 'sites' && each.isOn(spec))) {
    const limit = `protects only the host names in ${labels.sites.name}`;
    if (!labels.sites.isSetOn(spec)) yield guard.invalid(spec, `it ${limit}, which is not set`);
    else if (hasTraefikLabels(spec.Labels ?? {}) || spec.EndpointSpec?.Ports?.length)
      yield `${guard.name} ${limit}, not the service's published ports or Traefik routers`;
  }
}
