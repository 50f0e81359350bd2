/**
 * Decides which service to read Traefik's options from, and refuses a migration that could expose a protected site.
 * Pure.
 */
import { findService } from '#libs/docker-api';
import { attempt, traefikSetup, type TraefikConfig } from '#libs/gateway';
import { invalidArgument, type ClusterView, type ServiceSpec } from '#libs/model';
import { inScope } from '../../../api/routing/index.js';
import { tokenTable } from '../../../access/tokens/token-table.js';
import { gatewaySettings, traefikConfig, type KeptTraefik } from '../gateway-settings.js';
import {
  importedConfig,
  leftBehind,
  withOpenedPorts,
  withoutMovedPorts,
  withServedPorts,
} from './kept-config.js';
import { bypassedRouters } from './lost-guards.js';
import type { ConfigFile } from './option-formats.js';
import { findTraefik, mountedFiles, readSources, traefikServices } from './traefik-sources.js';
import type { TraefikImportDto } from './traefik.dto.js';
import { uncheckedLabels } from './unchecked-labels.js';
import { exposureRisks, exposureWarnings } from './exposure.js';

const specsIn = (view: ClusterView) => Array.from(view.services.all(), ({ spec }) => spec);

/** If the result has no `config`, the stored options stay unchanged. */
export function planImport(
  view: ClusterView,
  { service, files, dryRun, force }: TraefikImportDto,
): { config?: KeptTraefik; warnings: string[] } {
  const before = traefikConfig(view);
  const given = files ?? [];
  const spec = service
    ? findService(view, service).spec
    : (view.serviceByName(before.service?.name ?? '')?.spec ?? findTraefik(specsIn(view)));
  const reason = spec && !service && reasonToSkip(view, spec, given.length > 0);
  if (reason) {
    const message = `service ${spec.Name} was not read, because ${reason}`;
    if (given.length > 0) throw invalidArgument(message);
    return { warnings: [message] };
  }
  const { config, sources, risks } = read(view, spec, given);
  const messages = risks.map(({ message }) => message);
  // An uncertain risk does not block a cluster that already serves these routes and has no global protection to lose.
  const mayOpen = !gatewaySettings(view).readsTraefikLabels || guardsAllRouters(before);
  if (!dryRun && !force && risks.some(({ isCertain }) => isCertain || mayOpen))
    throw invalidArgument(
      [
        'nothing was changed, because sites that Traefik protects could open to everyone. Do not remove Traefik yet. Solve these problems, or accept them with --force:',
        ...messages,
        // List these too, because --force also accepts them.
        ...uncheckedLabels(view, config),
      ].join('\n'),
    );
  return {
    config: spec || given.length > 0 ? { ...config, isEdited: given.length > 0 } : undefined,
    warnings: [...messages, ...(spec ? exposureWarnings(spec) : []), ...leftBehind(config, sources)],
  };
}

/** Throws if turning on Traefik's labels before its options were imported could expose a protected site. */
export function requireTraefikRead(view: ClusterView): void {
  if (traefikConfig(view).service !== undefined) return;
  for (const spec of traefikServices(specsIn(view))) {
    const { value } = attempt(() => read(view, spec, []));
    if (value === undefined || value.risks.length > 0 || guardsAllRouters(value.config))
      throw invalidArgument(
        `the configuration of service ${spec.Name} has not been read, so sites that it protects could open to everyone. Run "enxame gateway enable --traefik-service ${spec.Name}". To go on without it, add --force`,
      );
  }
}

function read(view: ClusterView, spec: ServiceSpec | undefined, given: readonly ConfigFile[]) {
  const sources = readSources(spec, { mounted: spec ? mountedFiles(view, spec) : [], given });
  const [before, specs] = [traefikConfig(view), specsIn(view)];
  const imported = importedConfig(before, spec, sources);
  const config = withServedPorts(before, withoutMovedPorts(before, imported));
  // Check closed entry points too, because a later --set opens them without another check.
  const bypassed = [config, withOpenedPorts(imported)].flatMap((each) =>
    bypassedRouters(specs, each, sources),
  );
  const risks = [...sources.unread, ...bypassed, ...exposureRisks(specs, imported)];
  return { sources, config, risks: [...new Map(risks.map((risk) => [risk.message, risk])).values()] };
}

/** Returns the reason not to read a Traefik service that the admin did not name explicitly. */
function reasonToSkip(view: ClusterView, spec: ServiceSpec, hasFiles: boolean): string | undefined {
  const before = traefikConfig(view);
  const advice = `To read it anyway, add --traefik-service ${spec.Name}`;
  if (spec.Name !== before.service?.name) {
    // Match by name too, because a service that a token deployed in formats 2 to 5 may have no owner label.
    const named = { Name: spec.Name, Labels: spec.Labels };
    const token = [...tokenTable.rows(view).all()].find(
      ({ role, stacks }) => role === 'deployer' && stacks && inScope({ role, stacks, audit: {} }, named),
    );
    if (token)
      return `token ${token.name} can deploy it, and its options would apply to all stacks. ${advice}`;
    if (before.service && guardsAllRouters(before))
      return `that would replace the options from service ${before.service.name}. ${advice}`;
  }
  if (hasFiles) return undefined;
  if (before.isEdited) return `that would replace options from --traefik-config or --set. ${advice}`;
  return undefined;
}

/** Whether the options may restrict routers whose own labels show no sign of it. */
function guardsAllRouters(config: TraefikConfig): boolean {
  const { entryPoints, checksClients, constraints } = traefikSetup(config);
  return (
    constraints !== undefined ||
    checksClients.get('default') === true ||
    entryPoints.some(({ middlewares, tlsOptions }) => middlewares.length > 0 || tlsOptions !== undefined)
  );
}
