/**
 * A service gives up a route only when the new owner is up. The order of the steps cannot always ensure that: services
 * may swap routes, or the new owner may depend on the old one. The old owner is then written with its old routes too,
 * and drops them when all services are up. Pure.
 */
import { swapsSites, takesSite } from '#libs/compose/changes';
import { isJob, serviceLabels, settingsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import type { Deployment } from './deployment-table.js';

const { name: sitesLabel } = serviceLabels.http.sites;
const isRouteLabel = ([name]: [string, string]): boolean => /^(enxame\.http(\.|$)|traefik\.)/.test(name);

export function handsOverSite(
  view: ClusterView,
  { content }: Readonly<Deployment>,
  giver: string,
  taker: string,
): boolean {
  const changeOf = (name: string) => ({
    before: view.serviceByName(name)?.spec,
    after: content.services.find(({ spec }) => spec.Name === name)?.spec,
  });
  return takesSite(changeOf(taker), changeOf(giver));
}

/** Returns the spec with the live service's routes added, or undefined if it can give them up at once. */
export function withOldSites(
  view: ClusterView,
  { content, steps }: Readonly<Deployment>,
  spec: ServiceSpec,
): ServiceSpec | undefined {
  const changeOf = (after: ServiceSpec) => ({ before: view.serviceByName(after.Name)?.spec, after });
  const change = changeOf(spec);
  const old = Object.fromEntries(Object.entries(change.before?.Labels ?? {}).filter(isRouteLabel));
  if (Object.keys(old).length === 0 || isJob(spec)) return undefined;
  const stepOf = ({ Name }: ServiceSpec) =>
    steps.find(({ stage, name }) => stage === 'services' && name === Name);
  const all = content.services.flatMap((each) => (stepOf(each.spec) ? changeOf(each.spec) : []));
  const takers = all.filter((taker) => takesSite(taker, change));
  if (takers.length === 0) return undefined;
  if (
    takers.every(({ after }) => ['done', 'waiting'].includes(stepOf(after)!.state)) &&
    !swapsSites(change, all)
  )
    return undefined;
  const routers = Object.entries(old).filter(([name]) =>
    /^traefik\.(enable|http\.routers\..+\.rule)$/.test(name),
  );
  const sites = bothSites(old[sitesLabel], spec.Labels?.[sitesLabel]);
  // The old routes keep the labels that the new version drops, such as their port and their password.
  const Labels = {
    ...old,
    ...spec.Labels,
    ...Object.fromEntries(routers),
    ...(sites && { [sitesLabel]: sites }),
  };
  return { ...spec, Labels };
}

/** If both versions have a site, perhaps with different ports, the new entry wins. */
function bothSites(old = '', next = ''): string {
  const bySite = new Map(
    `${old},${next}`.split(',').flatMap((entry) => {
      const [site] = settingsOf({ Labels: { [sitesLabel]: entry } }).http.sites ?? [];
      return site === undefined ? [] : [[site.host + site.path, entry.trim()] as const];
    }),
  );
  return [...bySite.values()].join();
}

export function withSitesOf(wanted: ServiceSpec, live: ServiceSpec): ServiceSpec {
  const labels = [
    ...Object.entries(live.Labels ?? {}).filter((label) => !isRouteLabel(label)),
    ...Object.entries(wanted.Labels ?? {}).filter(isRouteLabel),
  ];
  return { ...live, Labels: Object.fromEntries(labels) };
}
