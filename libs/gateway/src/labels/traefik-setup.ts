/** The part of Traefik's own configuration that gives the labels their meaning. */
import { invalidArgument } from '#libs/model';
import { attempt, flag, quoted } from '../rules/values.js';
import type { Declaration, Labels, Origin, Step } from './declaration.js';
import { Options } from './options.js';
import { parseEntryPoints, portWarnings, type EntryPoint } from './traefik-entry-points.js';
import { parseMiddleware } from './traefik-middlewares.js';

/** The Traefik configuration as the cluster stores it. */
export interface TraefikConfig {
  /** Named like Traefik's flags, as in `entryPoints.web.address`. A middleware from a file has `@file` in its name. */
  options: Labels;
  /** Traefik's own service. A `forwardauth` address is resolved as if from that service, even after it is removed. */
  service?: Origin;
}

export interface TraefikSetup extends Pick<Declaration, 'middlewares' | 'warnings'> {
  service?: Origin;
  entryPoints: EntryPoint[];
  /** For each named set of TLS options, whether it checks client certificates. */
  checksClients: ReadonlyMap<string, boolean>;
  /** The users of each file that `basicauth.usersfile` may name. */
  usersFiles: ReadonlyMap<string, string>;
  isExposedByDefault: boolean;
  isVersion2: boolean;
  constraints?: string;
  defaultRule?: string;
  /** Every router is on both ports, whatever entry points it names. */
  ignoresEntryPoints?: true;
}

const keptOptions = [
  /^entryPoints\.[^.]+\.(?:address|asDefault|http\.middlewares|http\.tls(?:\.options|\.certResolver|\.domains.*)?)$/i,
  /^entryPoints\.[^.]+\.http\.redirections\.entryPoint\.(?:to|scheme|permanent|priority)$/i,
  /^providers\.swarm\.(?:exposedByDefault|constraints|defaultRule)$/i,
  /^core\.defaultRuleSyntax$/i,
  /^(?:http\.middlewares\.[^.]+|tls\.options|usersFiles)\../i,
];

/** Whether routes depend on the option. */
export function isKeptOption(name: string): boolean {
  return keptOptions.some((pattern) => pattern.test(name));
}

/** Throws `invalid-argument` for a wrong value. A wrong middleware only closes the routes that use it. */
export function traefikSetup({ options, service }: TraefikConfig): TraefikSetup {
  const all = Options.of(options, 'Traefik option');
  const usersFiles = new Map(all.below('usersFiles').each((path, users) => [path, users]));
  const middlewares: TraefikSetup['middlewares'] = new Map();
  const entryPoints = parseEntryPoints(all.below('entryPoints'));
  const warnings = entryPoints.flatMap(portWarnings);
  for (const [name, each] of all.below('http.middlewares').groups()) {
    const parsed = attempt(() => parseMiddleware(each, usersFiles).map((step) => inProviderOf(name, step)));
    middlewares.set(name, parsed);
    if (parsed.error === undefined)
      for (const option of each.unreadLabels())
        warnings.push(`Traefik option ${option} is ignored: the gateway does not support it`);
  }
  const tlsOptions = all.below('tls.options').groups();
  return {
    service,
    entryPoints,
    middlewares,
    warnings,
    checksClients: new Map([
      ['default', false],
      ...tlsOptions.map(([name, each]) => [name, checksClients(each.below('clientAuth'))] as const),
    ]),
    usersFiles,
    isExposedByDefault: all.get('providers.swarm.exposedByDefault', flag) ?? false,
    isVersion2: all.get('core.defaultRuleSyntax', String) === 'v2',
    constraints: all.get('providers.swarm.constraints', String),
    defaultRule: all.get('providers.swarm.defaultRule', String),
  };
}

export const unknownSetup = traefikSetup({ options: {} });

/** The most permissive setup. It enables every router that a later configuration could turn on. */
export const widestSetup: TraefikSetup = {
  ...unknownSetup,
  isExposedByDefault: true,
  ignoresEntryPoints: true,
};

/** A chain in a file refers to the middlewares of files, unless it names another provider. */
function inProviderOf(name: string, step: Step): Step {
  if (step.kind !== 'chain' || !name.endsWith('@file')) return step;
  return { kind: 'chain', names: step.names.map((each) => (each.includes('@') ? each : `${each}@file`)) };
}

function checksClients(clientAuth: Options): boolean {
  return !clientAuth.isEmpty && clientAuth.get('clientAuthType', String) !== 'NoClientCert';
}

/** Throws unless these TLS options are known not to ask for client certificates. */
export function requireOpenTls(setup: TraefikSetup, name = 'default'): void {
  const isChecked = setup.checksClients.get(name.replace(/@file$/, ''));
  if (isChecked === false) return;
  throw invalidArgument(
    isChecked
      ? `the TLS options ${quoted(name)} ask for client certificates, which the gateway does not support`
      : `the TLS options ${quoted(name)} are unknown, and may require client certificates. ${importAdvice}`,
  );
}

export const importAdvice = 'Read Traefik\'s files with "enxame gateway enable --traefik-config PATH"';

/** Throws for a constraint that is not supported, because constraints often keep a service off the public Traefik. */
export function meetsConstraints({ constraints }: TraefikSetup, labels: Labels): boolean {
  if (constraints === undefined) return true;
  const holds = (term: string): boolean => {
    const [, not, name, value] =
      /^(!?)Label\(\s*[`"]([^`"]*)[`"]\s*,\s*[`"]([^`"]*)[`"]\s*\)$/.exec(term.trim()) ?? [];
    if (name === undefined)
      throw invalidArgument(
        `Traefik's constraints ${quoted(constraints)} are not supported: use only Label(), "!", "&&" and "||"`,
      );
    return (labels[name] === value) === !not;
  };
  const results = constraints.split('||').map((all) => all.split('&&').map(holds));
  return results.some((all) => all.every(Boolean));
}

export function normalizedName(name: string): string {
  return name.replace(/[^a-z0-9]+/gi, '-');
}

/** The rule of a router that has none. Of Go's template language, only the service's name and labels are supported. */
export function defaultRuleOf({ defaultRule }: TraefikSetup, serviceName: string, labels: Labels): string {
  return (defaultRule ?? 'Host(`{{ normalize .Name }}`)').replace(
    /\{\{(.*?)\}\}/g,
    (whole, action: string) => {
      const [found, normalize, label] =
        /^(normalize )?(?:\.Name|index \.Labels "([^"]+)")$/.exec(action.trim()) ?? [];
      const value = label === undefined ? serviceName : (labels[label] ?? '');
      if (found === undefined || !/^[\w.-]+$/.test(value))
        throw invalidArgument(
          `cannot fill in ${quoted(whole)} in Traefik's default rule: give the router a rule`,
        );
      return normalize ? normalizedName(value) : value;
    },
  );
}
