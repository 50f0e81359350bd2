/** `enxame routes`, and `enxame gateway enable`, `disable` and `status`. */
import type { Operations } from '#libs/api-client';
import { invalidArgument } from '#libs/model';
import { aligned, warningLine } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { importLines, importTraefik, shownRule, type ImportOptions } from './traefik.js';

type RouteList = Operations['listRoutes']['response'];
type Route = RouteList['items'][number];
type Gateway = Operations['getGateway']['response'];

export async function listRoutes(service: string | undefined, { json }: { json: boolean }): Promise<void> {
  const list = await apiClient().call('listRoutes', { query: { service } });
  if (json) return printJson(list);
  console.log(routeLines(list).join('\n'));
}

export function routeLines({ items, problems, ignoredTraefikServices: ignored }: RouteList): string[] {
  const rows = items.map((route) => [
    shownRule(route),
    route.service,
    shownState(route),
    shownCertificate(route),
  ]);
  const notes = new Set([
    ...problems.map(
      ({ message, nodes }) => `Error: ${nodes.length > 0 ? `${nodes.join(', ')}: ` : ''}${message}`,
    ),
    ...items.flatMap(({ name, service, errors }) =>
      errors.map(
        (error) => `Error: service ${service}${name.endsWith('@swarm') ? `, router ${name}` : ''}: ${error}`,
      ),
    ),
    ...items.flatMap(({ service, warnings }) =>
      warnings.map((warning) => warningLine(`service ${service}: ${warning}`)),
    ),
  ]);
  if (ignored > 0)
    notes.add(
      `The Traefik labels of ${ignored} ${ignored === 1 ? 'service' : 'services'} are ignored. To use these labels: enxame gateway enable --traefik-labels`,
    );
  return [
    ...(rows.length > 0
      ? aligned([['ROUTE', 'SERVICE', 'STATE', 'CERTIFICATE'], ...rows])
      : ['There are no routes. To add one: docker service update --label-add enxame.http=HOST SERVICE']),
    ...(notes.size > 0 ? ['', ...notes] : []),
  ];
}

function shownState({ state, tasks }: Route): string {
  if (state === 'active' && tasks > 0) return `active (${tasks} ${tasks === 1 ? 'task' : 'tasks'})`;
  return state.replace('-', ' ');
}

/** If the route has several certificates, shows the one that expires first. */
function shownCertificate({ certificates }: Route): string {
  const [first] = certificates.toSorted((a, b) => (a.expiresAt ?? '').localeCompare(b.expiresAt ?? ''));
  if (first === undefined) return '-';
  return first.expiresAt === undefined
    ? 'pending'
    : `${first.issuer}, expires ${first.expiresAt.slice(0, 10)}`;
}

type GatewayOptions = Operations['updateGateway']['request']['body'] & ImportOptions & { json: boolean };

export async function enableGateway(options: GatewayOptions): Promise<void> {
  const { json, traefikConfig, traefikService, dryRun, ...change } = options;
  const hasSource = traefikConfig !== undefined || traefikService !== undefined;
  if (hasSource) change.traefikLabels ??= true;
  if ((hasSource || dryRun) && !change.traefikLabels)
    throw invalidArgument(
      '--traefik-config, --traefik-service and --dry-run work only with --traefik-labels',
    );
  // Traefik's options come first, so that no route opens without the middlewares of its entry point.
  const traefik = change.traefikLabels ? await importTraefik(options) : undefined;
  const gateway = dryRun
    ? undefined
    : await apiClient().call('updateGateway', { body: { ...change, enabled: true } });
  if (json) return printJson({ ...gateway, traefik });
  if (gateway) printGateway(gateway, false);
  else console.log('Dry run: nothing was changed.');
  if (traefik) console.log(['', ...importLines(traefik)].join('\n'));
}

export async function disableGateway({ json }: { json: boolean }): Promise<void> {
  printGateway(await apiClient().call('updateGateway', { body: { enabled: false } }), json);
}

export async function showGateway({ json }: { json: boolean }): Promise<void> {
  printGateway(await apiClient().call('getGateway'), json);
}

function printGateway(gateway: Gateway, json: boolean): void {
  if (json) return printJson(gateway);
  const onOrOff = (isOn: boolean): string => (isOn ? 'on' : 'off');
  const rows = [
    ['Gateway:', gateway.enabled ? 'enabled; listens only while at least one route exists' : 'disabled'],
    ['Nodes:', gateway.nodes.join(', ') || 'none'],
    ['Traefik labels:', onOrOff(gateway.traefikLabels)],
    ['Trusted peers:', gateway.trustedPeers.join(', ') || 'none'],
    ['PROXY protocol:', onOrOff(gateway.proxyProtocol)],
    ['Access log:', onOrOff(gateway.accessLog)],
  ];
  console.log(aligned(rows).join('\n'));
}
