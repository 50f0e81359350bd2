/** Traefik's entry points, and how a router on them becomes routes on the gateway's ports 80 and 443. */
import { invalidArgument } from '#libs/model';
import type { Scheme } from '../contract.js';
import { flag, integer, listOf, quoted } from '../rules/values.js';
import type { DeclaredRoute } from './declaration.js';
import type { Options } from './options.js';
import { reference } from './traefik-middlewares.js';

export interface EntryPoint {
  /** In lower case, because Traefik's environment variables do not keep the case. */
  name: string;
  /** Undefined if Traefik's static configuration is unknown. */
  address?: string;
  /** Undefined if the gateway does not serve this entry point. */
  scheme?: Scheme;
  isDefault?: boolean;
  hasTls?: boolean;
  tlsOptions?: string;
  middlewares: string[];
  /** The redirect to HTTPS. It does not apply to routers with a higher priority. */
  redirect?: { priority: number; isPermanent: boolean };
}

const schemes = ['http', 'https'] as const;
const customary = {
  http: { name: 'web', port: 80, names: /^(?:web|http|web-?insecure|insecure|web-http)$/i },
  https: { name: 'websecure', port: 443, names: /^(?:web-?secured?|https|secure|web-https)$/i },
};

export const routerPriority = integer(-(2 ** 63), 2 ** 63);

/** Undefined for UDP, and for an entry point on one IP address, which is often there to keep its routes private. */
export function publicPortOf(address: string): number | undefined {
  const port = /^(?:0\.0\.0\.0|\[::\])?:(\d+)(?:\/tcp)?$/i.exec(address)?.[1];
  return port === undefined ? undefined : Number(port);
}

/** Returns a placeholder address that no version of the gateway serves, to mark an entry point as private. */
export function privateAddress(address: string): string {
  return `private:${publicPortOf(address)}`;
}

/** Whether the gateway serves the entry point only because of its name, on a different port from the one configured. */
export function isMoved(
  entryPoint: EntryPoint,
): entryPoint is EntryPoint & { address: string; scheme: Scheme } {
  const { address, scheme } = entryPoint;
  return address !== undefined && scheme !== undefined && publicPortOf(address) !== customary[scheme].port;
}

export function portWarnings(entryPoint: EntryPoint): string[] {
  const { name, address } = entryPoint;
  const command = (value: string) => `enxame gateway traefik --set entryPoints.${name}.address=${value}`;
  if (isMoved(entryPoint))
    return [
      `entry point ${quoted(name)} has the address ${address}, but is served on port ${customary[entryPoint.scheme].port}. If it is private, run: ${command(privateAddress(entryPoint.address))}`,
    ];
  if (!address?.startsWith('private:')) return [];
  const isSecure = customary.https.names.test(name) || address.endsWith(':443');
  return [
    `entry point ${quoted(name)} is not served, because it was not published on port 80 or 443. If it is meant to be public, run: ${command(isSecure ? ':443' : ':80')}`,
  ];
}

export function parseEntryPoints(options: Options): EntryPoint[] {
  const names = new Set(options.groups().map(([name]) => name.toLowerCase()));
  const all = Array.from(names, (name) => parseEntryPoint(name, options.below(name)));
  const isUnknown = all.every(({ address }) => address === undefined);
  for (const scheme of schemes) {
    const usual = customary[scheme];
    // Prefer the entry point on the scheme's usual port. Fall back to one with a customary name, such as `web` on port
    // 8080, because stored options may rely on that.
    const found =
      all.find(({ address = '' }) => publicPortOf(address) === usual.port) ??
      all.find((each) => !each.scheme && usual.names.test(each.name) && publicPortOf(each.address ?? ':1'));
    if (found) found.scheme = scheme;
    else if (isUnknown) all.push({ name: usual.name, scheme, middlewares: [] });
  }
  return all;
}

function parseEntryPoint(name: string, options: Options): EntryPoint {
  const tls = options.below('http.tls');
  const redirect = options.below('http.redirections.entryPoint');
  return {
    name,
    address: options.get('address', (text) => {
      if (/^\S*:\d+(?:\/(?:tcp|udp))?$/i.test(text)) return text;
      throw invalidArgument(`${quoted(text)} is not an address such as :443`);
    }),
    isDefault: options.isOn('asDefault'),
    hasTls: tls.isPresent(),
    tlsOptions: tls.get('options', String),
    middlewares: options.get('http.middlewares', listOf(reference)) ?? [],
    ...(redirect.get('to', String) &&
      redirect.get('scheme', String) !== 'http' && {
        redirect: {
          priority: redirect.get('priority', routerPriority) ?? Infinity,
          isPermanent: redirect.get('permanent', flag) ?? true,
        },
      }),
  };
}

/**
 * Finds an entry point by name. A customary name such as `web` that the configuration does not define stands for the
 * entry point that serves its scheme.
 */
function entryPointNamed(all: readonly EntryPoint[], name: string): EntryPoint | undefined {
  return (
    all.find((each) => each.name === name.toLowerCase()) ??
    all.find(({ scheme }) => scheme && customary[scheme].names.test(name))
  );
}

interface Router {
  /** Undefined if the router names no entry point. */
  entryPoints: string[] | undefined;
  hasTls: boolean;
  priority: number;
}

export interface Binding
  extends Pick<DeclaredRoute, 'schemes' | 'mayServeHttps' | 'steps' | 'entryPointMiddlewares'> {
  /** The prefix for the name of a router's second route. */
  prefix?: string;
  tlsOptions?: string;
}

/** One binding, or two if the entry points have different middlewares. Throws if the gateway serves none of them. */
export function bindingsOf(router: Router, all: readonly EntryPoint[], warnings: string[]): Binding[] {
  const used = usedEntryPoints(router, all, warnings);
  const plain = used.find(({ scheme }) => scheme === 'http' && !router.hasTls);
  const onPort443 = used.find(({ scheme }) => scheme === 'https');
  const secure = router.hasTls || router.entryPoints || onPort443?.hasTls ? onPort443 : undefined;
  const on = (entryPoint: EntryPoint, ...served: Scheme[]): Binding => ({
    schemes: served,
    entryPointMiddlewares: entryPoint.middlewares,
    tlsOptions: onPort443?.tlsOptions,
  });
  if (plain === undefined) {
    if (secure) return [on(secure, 'https')];
    throw invalidArgument(
      router.hasTls
        ? 'a router with TLS needs an entry point on port 443, such as "websecure"'
        : 'neither the router nor its entry point on port 443 has TLS',
    );
  }
  const { redirect } = plain;
  const steps: Binding['steps'] =
    redirect && redirect.priority >= router.priority
      ? [{ kind: 'redirect-scheme', scheme: 'https', isPermanent: redirect.isPermanent }]
      : undefined;
  if (secure)
    return steps || plain.middlewares.join() === secure.middlewares.join()
      ? [{ ...on(secure, 'http', 'https'), steps }]
      : [on(secure, 'https'), { ...on(plain, 'http'), prefix: `${plain.name.replace(/\W/g, '-')}-` }];
  // Serve only HTTP, unless the HTTPS entry point's configuration is unknown or a redirect needs HTTPS as its target.
  if (onPort443 === undefined || (onPort443.address !== undefined && !steps))
    return [{ ...on(plain, 'http'), steps }];
  const entryPointMiddlewares = [...new Set([...plain.middlewares, ...onPort443.middlewares])];
  return [{ schemes: ['http'], mayServeHttps: true, steps, entryPointMiddlewares }];
}

function usedEntryPoints(router: Router, all: readonly EntryPoint[], warnings: string[]): EntryPoint[] {
  const defaults = all.filter(({ isDefault }) => isDefault);
  const names = router.entryPoints ?? (defaults.length > 0 ? defaults : all).map(({ name }) => name);
  const used: EntryPoint[] = [];
  const reasons: string[] = [];
  for (const name of names) {
    const found = entryPointNamed(all, name);
    if (found?.scheme) used.push(found);
    else
      reasons.push(
        found?.address
          ? `entry point ${quoted(name)} has the address ${found.address}, but the gateway listens only on :80 and :443`
          : `unknown entry point ${quoted(name)}: define it with "enxame gateway traefik --set entryPoints.NAME.address=:PORT"`,
      );
  }
  if (used.length === 0) throw invalidArgument(reasons[0] ?? 'the list of entry points is empty');
  if (router.entryPoints) warnings.push(...reasons);
  return used;
}
