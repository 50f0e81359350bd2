/** Turns the options of BuildKit's Dockerfile frontend into a request to our builder. Pure. */
import { familiarString, parseReference, platformOf, withDefaultTag } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import type { BuildRequest } from '../build/build-request.js';
import { buildkitRules } from '../build/build-rules.js';
import type { CacheEntry } from './cache-imports.js';

export type FrontendOptions = Readonly<Record<string, string>>;

/** Where the inputs of a build come from. */
export interface BuildSources {
  /** The name of a client directory, or the URL of a repository or an archive. */
  context: { folder: string } | { address: string; subfolder?: string };
  /** The client directory with the Dockerfile. Undefined if the Dockerfile is in the context. */
  dockerfileFolder: string | undefined;
  /** Addresses of named contexts, by the name in the Dockerfile. */
  named: ReadonlyMap<string, string>;
}

/** The same for every build, because the hostname can end up in a build's result. */
const defaultHostname = 'buildkitsandbox';
const buildArgument = 'build-arg:';
const label = 'label:';
const namedContext = 'context:';

function withPrefix(options: FrontendOptions, prefix: string): [string, string][] {
  return Object.entries(options)
    .filter(([name]) => name.startsWith(prefix))
    .map(([name, value]) => [name.slice(prefix.length), value]);
}

/** Throws `invalid-argument` or `not-implemented`, naming the invalid or unsupported option. */
export function buildRequestFrom(options: FrontendOptions): BuildRequest {
  // Clients match this exact message.
  if (options['requestid'])
    throw new EnxameError('not-implemented', `unsupported request ${options['requestid']}`);
  const hostConfig: Record<string, unknown> = {};
  const network = options['force-network-mode'] ?? '';
  if (!['', 'sandbox'].includes(network)) hostConfig['NetworkMode'] = network;
  const hosts = listOf(options['add-hosts']).map((entry) => entry.replace('=', ':'));
  if (hosts.length > 0) hostConfig['ExtraHosts'] = hosts;
  const sharedMemory = Number(options['shm-size'] ?? 0);
  if (sharedMemory > 0) hostConfig['ShmSize'] = sharedMemory;
  const ulimits = ulimitsOf(options['ulimit']);
  if (ulimits.length > 0) hostConfig['Ulimits'] = ulimits;
  const parent = options['cgroup-parent'] ?? '';
  if (parent !== '') hostConfig['CgroupParent'] = parent;
  return {
    rules: buildkitRules,
    dockerfile: options['filename'] || 'Dockerfile',
    tags: [],
    remote: '',
    quiet: false,
    noCache: options['no-cache'] === '',
    noCacheStages: listOf(options['no-cache']?.toLowerCase()),
    pull: options['image-resolve-mode'] === 'pull',
    platform: targetOf(options['platform'] ?? ''),
    removeContainers: true,
    forceRemove: true,
    buildArgs: Object.fromEntries(
      withPrefix(options, buildArgument)
        .filter(([name]) => !name.startsWith('BUILDKIT_'))
        .flatMap(([name, value]) => spellingsOf(name).map((each) => [each, value])),
    ),
    labels: Object.fromEntries(withPrefix(options, label)),
    cacheFrom: [],
    target: options['target'] ?? '',
    hostname: options['build-arg:BUILDKIT_SANDBOX_HOSTNAME'] || options['hostname'] || defaultHostname,
    hostConfig,
  };
}

/** Plain `linux/arm` means `linux/arm/v7`, both in the Dockerfile's variables and in output names. */
function targetOf(text: string): BuildRequest['platform'] {
  const platform = platformOf(text, { ofAnySystem: true });
  return platform?.architecture === 'arm' ? { variant: 'v7', ...platform } : platform;
}

/** Returns one build request for each platform. */
export function platformsOf(options: FrontendOptions): { requests: BuildRequest[]; isIndex: boolean } {
  const platforms = listOf(options['platform']);
  const requests = (platforms.length === 0 ? [''] : platforms).map((platform) =>
    buildRequestFrom({ ...options, platform }),
  );
  return { requests, isIndex: platforms.length > 1 || options['multi-platform'] === 'true' };
}

export const inputScheme = 'input:';

/** `inputs` are the names of the graphs that the client sent. */
export function sourcesOf(options: FrontendOptions, inputs: readonly string[] = []): BuildSources {
  const context = options['context'] || (inputs.includes('context') ? `${inputScheme}context` : '');
  const isRemote = context !== '';
  const subfolder = options['contextsubdir'] ?? '';
  return {
    context: isRemote
      ? { address: context, ...(subfolder === '' ? {} : { subfolder }) }
      : { folder: options['contextkey'] || 'context' },
    dockerfileFolder: options['dockerfilekey'] || (isRemote ? undefined : 'dockerfile'),
    named: new Map(withPrefix(options, namedContext)),
  };
}

/**
 * Collects the `--cache-from` entries. Clients send them as a separate list, as JSON in one option, or as image names
 * in another.
 */
export function cacheImportsOf(
  options: FrontendOptions,
  imports: readonly CacheEntry[] = [],
): readonly CacheEntry[] {
  const written = JSON.parse(options['cache-imports'] || '[]') as
    | { Type?: string; Attrs?: Record<string, string> }[]
    | null;
  const all = [
    ...imports,
    ...(written ?? []).map(({ Type: type = '', Attrs: attrs = {} }) => ({ type, attrs })),
    ...listOf(options['cache-from']).map((ref) => ({ type: 'registry', attrs: { ref } })),
  ];
  const keyOf = ({ type, attrs }: CacheEntry): string =>
    JSON.stringify([type, attrs['ref'] ?? attrs['src'], attrs['digest']]);
  return [...new Map(all.map((entry) => [keyOf(entry), entry])).values()];
}

/** Programs look for proxy variables in either upper or lower case. */
function spellingsOf(name: string): string[] {
  return /^(?:https?|ftp|no|all)_proxy$/i.test(name) ? [name.toUpperCase(), name.toLowerCase()] : [name];
}

function listOf(text = ''): string[] {
  return text.split(',').filter((entry) => entry !== '');
}

/** `nofile=1024:2048,nproc=5` */
function ulimitsOf(text: string | undefined): { Name: string; Soft: number; Hard: number }[] {
  return listOf(text).map((entry) => {
    const [, name, soft, hard] = /^([a-z]+)=(-?\d+)(?::(-?\d+))?$/.exec(entry) ?? [];
    if (name === undefined) throw invalidArgument(`invalid ulimit: ${entry}`);
    return { Name: name, Soft: Number(soft), Hard: Number(hard ?? soft) };
  });
}

/** Parses a boolean attribute of an output or a cache, as Go does. */
export function isOn(value = ''): boolean {
  return /^(?:1|t|true)$/i.test(value);
}

/** Parses an exporter's `name` attribute into familiar names with tags. */
export function tagsOf(names: string): string[] {
  return listOf(names).map((name) => familiarString(withDefaultTag(parseReference(name))));
}
