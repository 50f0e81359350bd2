/** Options of `POST /build`: its query and headers, checked before anything is done. */
import { queryFlag, stringsOf } from '#libs/docker-api';
import {
  familiarString,
  platformOf,
  parseReference,
  withDefaultTag,
  type GivenArgs,
  type Platform,
  type RegistryAuth,
} from '#libs/images';
import { confinedBuildParameter, EnxameError, invalidArgument, type BuildConfinement } from '#libs/model';
import type { IncomingHttpHeaders } from 'node:http';
import { buildkitRules, classicRules, type BuildRules } from './build-rules.js';

export interface BuildRequest {
  rules: BuildRules;
  /** Set for builds of `enxame deploy`, whose images are removed once nothing needs them. */
  forDeploy?: boolean;
  /** Path of the Dockerfile in the context. */
  dockerfile: string;
  /** Familiar names with a tag. */
  tags: string[];
  /** The URL of the context, which replaces the request body. */
  remote: string;
  quiet: boolean;
  noCache: boolean;
  /** Stages that are built without the cache. */
  noCacheStages: readonly string[];
  pull: boolean;
  /** Platform of the base images. Undefined means this machine's platform. */
  platform: Platform | undefined;
  removeContainers: boolean;
  forceRemove: boolean;
  buildArgs: GivenArgs;
  labels: Record<string, string>;
  cacheFrom: string[];
  target: string;
  /** The hostname that RUN commands see. Defaults to the container's own hostname. */
  hostname?: string;
  /** The client allows `RUN --security=insecure`. */
  allowsInsecure?: boolean;
  /** Set by the manager for a build with a deployer's token. */
  confinement?: BuildConfinement;
  /** Settings of the RUN containers, as a Docker `HostConfig`. */
  hostConfig: Record<string, unknown>;
}

export function buildRequestOf(query: URLSearchParams): BuildRequest {
  refuseMissing(query);
  // Only `enxame deploy` sends this. It uploads its context, but must build what `docker compose build` builds.
  const forDeploy = query.get('rules') === 'buildkit';
  return {
    rules: forDeploy ? buildkitRules : classicRules,
    forDeploy,
    dockerfile: query.get('dockerfile') || 'Dockerfile',
    tags: tagsOf(query.getAll('t')),
    remote: query.get('remote') ?? '',
    quiet: queryFlag(query, 'q'),
    noCache: queryFlag(query, 'nocache'),
    noCacheStages: [],
    pull: queryFlag(query, 'pull'),
    platform: platformOf(query.get('platform') ?? ''),
    removeContainers: queryFlag(query, 'rm', true),
    forceRemove: queryFlag(query, 'forcerm'),
    buildArgs: argsOf(query),
    labels: mapOf(query, 'labels'),
    cacheFrom: listOf(query, 'cachefrom'),
    target: query.get('target') ?? '',
    hostConfig: hostConfigOf(query),
    confinement: jsonOf(query, confinedBuildParameter) as BuildConfinement | undefined,
  };
}

function refuseMissing(query: URLSearchParams): void {
  if ((query.get('session') ?? '') !== '' || query.get('remote') === 'client-session')
    throw invalidArgument('the "session" parameter needs BuildKit (version=2)');
  if (queryFlag(query, 'squash')) {
    throw invalidArgument('--squash is not available in this version');
  }
  if (!['', '[]', 'null'].includes(query.get('outputs') ?? '')) {
    throw new EnxameError('not-implemented', '--output needs BuildKit: use docker buildx build');
  }
}

function tagsOf(names: readonly string[]): string[] {
  const tags = names
    .filter((name) => name !== '')
    .map((name) => {
      const reference = parseReference(name);
      if (reference.digest !== undefined) throw invalidArgument('build tag cannot contain a digest');
      return familiarString(withDefaultTag(reference));
    });
  return [...new Set(tags)];
}

export function jsonOf(query: URLSearchParams, name: string): unknown {
  const text = query.get(name) ?? '';
  if (text === '') return undefined;
  try {
    return JSON.parse(text) ?? undefined;
  } catch (error) {
    throw new EnxameError('invalid-argument', `error reading ${name}: the value is not JSON`, {
      cause: error,
    });
  }
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function mapOf(query: URLSearchParams, name: string): Record<string, string> {
  const map = jsonOf(query, name) ?? {};
  if (!isRecord(map)) throw invalidArgument(`"${name}" must be an object`);
  return stringsOf(map, name);
}

export function argsOf(query: URLSearchParams): GivenArgs {
  const map = jsonOf(query, 'buildargs') ?? {};
  if (!isRecord(map)) throw invalidArgument('"buildargs" must be an object');
  for (const value of Object.values(map)) {
    if (value !== null && typeof value !== 'string')
      throw invalidArgument('"buildargs" must contain only strings');
  }
  return map as GivenArgs;
}

export function listOf(query: URLSearchParams, name: string): string[] {
  const given = jsonOf(query, name) ?? [];
  const list = Array.isArray(given) ? given.map((item: unknown) => item ?? '') : [undefined];
  if (!list.every((item) => typeof item === 'string'))
    throw invalidArgument(`"${name}" must be a list of strings`);
  return list;
}

function numberOf(query: URLSearchParams, name: string): number {
  const text = query.get(name) ?? '';
  const value = Number(text);
  if (text !== '' && !Number.isSafeInteger(value))
    throw invalidArgument(`invalid ${name}: must be a whole number`);
  return value;
}

/** A build's resource limits are applied to the containers that it runs. */
function hostConfigOf(query: URLSearchParams): Record<string, unknown> {
  const host: Record<string, unknown> = {};
  for (const field of ['Memory', 'MemorySwap', 'CpuShares', 'CpuPeriod', 'CpuQuota', 'ShmSize']) {
    const value = numberOf(query, field === 'MemorySwap' ? 'memswap' : field.toLowerCase());
    if (value !== 0) host[field] = value;
  }
  for (const field of ['CpusetCpus', 'CpusetMems', 'CgroupParent']) {
    const text = query.get(field.toLowerCase());
    if (text) host[field] = text;
  }
  const mode = query.get('networkmode') ?? '';
  if (mode !== '' && mode !== 'default') host['NetworkMode'] = mode;
  const hosts = extraHostsOf(query);
  if (hosts.length > 0) host['ExtraHosts'] = hosts;
  const ulimits = jsonOf(query, 'ulimits');
  if (Array.isArray(ulimits) && ulimits.length > 0) host['Ulimits'] = ulimits;
  const security = listOf(query, 'securityopt');
  if (security.length > 0) host['SecurityOpt'] = security;
  return host;
}

/** Clients send the list as JSON, as comma-separated values, or as a repeated parameter. */
export function extraHostsOf(query: URLSearchParams): string[] {
  return query.getAll('extrahosts').flatMap((text) => {
    if (!text.startsWith('[')) return text.split(',').filter((host) => host !== '');
    return listOf(new URLSearchParams({ extrahosts: text }), 'extrahosts');
  });
}

/**
 * Returns the credentials by registry. `X-Registry-Config` is the base64url of `{"registry:5000": {username,
 * password}}`.
 */
export function credentialsOf(headers: IncomingHttpHeaders): Map<string, RegistryAuth> {
  const header = [headers['x-registry-config'] ?? []].flat()[0] ?? '';
  const auths = new Map<string, RegistryAuth>();
  if (header === '') return auths;
  let document: unknown;
  try {
    document = JSON.parse(Buffer.from(header, 'base64').toString('utf8'));
  } catch {
    // Leave out the parser's error message, because it could quote a password.
    throw invalidArgument('invalid X-Registry-Config header: not base64-encoded JSON');
  }
  for (const [registry, value] of Object.entries(isRecord(document) ? document : {})) {
    if (!isRecord(value)) continue;
    const auth: RegistryAuth = {};
    for (const name of ['username', 'password', 'identitytoken', 'registrytoken'] as const) {
      const text = value[name];
      if (typeof text === 'string' && text !== '') auth[name] = text;
    }
    if (Object.keys(auth).length > 0) auths.set(hostOf(registry), auth);
  }
  return auths;
}

/** `https://index.docker.io/v1/` is Docker's own name for its registry. */
function hostOf(registry: string): string {
  const host = registry.replace(/^https?:\/\//, '').replace(/\/.*$/, '');
  return host === 'index.docker.io' ? 'docker.io' : host;
}
