/** `enxame gateway traefik`, and the part of `enxame gateway enable` that reads Traefik's configuration. */
import type { Operations } from '#libs/api-client';
import { decodeText, describeError, invalidArgument } from '#libs/model';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { aligned, warningLine } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';

type Traefik = Operations['getTraefik']['response'];

export interface ImportOptions {
  traefikConfig?: string[];
  traefikService?: string;
  dryRun?: boolean;
  force?: boolean;
}

const ruleWidthMax = 70;

export function importTraefik({
  traefikConfig = [],
  traefikService: service,
  dryRun,
  force,
}: ImportOptions): Promise<Traefik> {
  const files = traefikConfig.flatMap(filesAt);
  return apiClient().call('importTraefik', { body: { service, files, dryRun, force } });
}

function filesAt(path: string): { name: string; text: string }[] {
  try {
    const paths = statSync(path).isDirectory()
      ? readdirSync(path, { recursive: true, encoding: 'utf8' })
          .filter((name) => /\.(?:ya?ml|toml)$/i.test(name))
          .map((name) => join(path, name))
      : [path];
    if (paths.length === 0) throw new Error('the directory has no YAML or TOML files');
    return paths.sort().map((each) => ({ name: basename(each), text: decodeText(readFileSync(each)) }));
  } catch (error) {
    throw invalidArgument(`cannot read ${path}: ${describeError(error)}`);
  }
}

export async function showOrChangeTraefik(options: {
  set?: string[];
  unset?: string[];
  json: boolean;
}): Promise<void> {
  const { set = [], unset = [], json } = options;
  const pairs = set.map((text) => {
    const [, name, value] = /^(?:--)?([^=]+)=(.*)$/s.exec(text) ?? [];
    if (name === undefined) throw invalidArgument(`--set ${text}: expected OPTION=VALUE`);
    return [name.trim(), value];
  });
  const traefik = await (set.length + unset.length > 0
    ? apiClient().call('updateTraefik', { body: { set: Object.fromEntries(pairs), unset } })
    : apiClient().call('getTraefik'));
  if (json) return printJson(traefik);
  const lines = Object.entries(traefik.options).map(([name, value]) => (value ? `${name}=${value}` : name));
  console.log(
    [...(lines.length > 0 ? lines.sort() : ['No Traefik options are stored.']), ...routerLines(traefik)].join(
      '\n',
    ),
  );
}

export function importLines(traefik: Traefik): string[] {
  const { options, service } = traefik;
  const namesIn = (pattern: RegExp) =>
    [...new Set(Object.keys(options).flatMap((name) => pattern.exec(name)?.[1] ?? []))].join(', ');
  const rows = [
    ['Traefik service:', service ?? 'none found'],
    [
      'Entry points:',
      namesIn(/^entryPoints\.([^.]+)\.address$/i) ||
        'unknown, so their redirects and middlewares do not apply (see --traefik-config)',
    ],
    ['Middlewares:', namesIn(/^http\.middlewares\.([^.]+)/i) || 'none'],
  ];
  return [...aligned(rows), ...routerLines(traefik)];
}

function routerLines({ routers, warnings }: Traefik): string[] {
  const rows = routers.map((router) => [
    shownRule(router),
    router.service,
    router.error ? 'not served' : router.schemes.join(', ').toUpperCase() || 'redirects to HTTPS',
  ]);
  const notes = [
    ...routers.flatMap(({ name, service, error }) =>
      error ? `Not served: service ${service}, router ${name}: ${error}` : [],
    ),
    ...warnings.map(warningLine),
  ];
  return [
    ...(rows.length > 0 ? ['', ...aligned([['ROUTE', 'SERVICE', 'AFTER TRAEFIK IS REMOVED'], ...rows])] : []),
    ...(notes.length > 0 ? ['', ...notes] : []),
  ];
}

export function shownRule({ name, rule }: { name: string; rule: string }): string {
  return rule.length > ruleWidthMax ? `${rule.slice(0, ruleWidthMax - 3)}...` : rule || name;
}
