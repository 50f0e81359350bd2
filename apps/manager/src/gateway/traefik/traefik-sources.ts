/** Finds Traefik's service, and reads its configuration from the places where Traefik would look. Pure. */
import { attempt, parseHtpasswd } from '#libs/gateway';
import { invalidArgument, type ClusterView, type ServiceSpec } from '#libs/model';
import { posix } from 'node:path';
import {
  optionsOfFile,
  optionsOfFlags,
  optionsOfVariables,
  valueIn,
  type ConfigFile,
  type Option,
} from './option-formats.js';

export interface Sources {
  /** What Traefik calls its static configuration, and the dynamic configuration in files. Empty: not found. */
  startup: Option[];
  dynamic: Option[];
  /** The path and the users of each htpasswd file. */
  usersFiles: Option[];
  warnings: string[];
}

const defaultPaths = ['/etc/traefik', '/root/.config', ''].flatMap((folder) =>
  ['toml', 'yaml', 'yml'].map((extension) => `${folder}/traefik.${extension}`),
);
const isStartup = ([name]: Option): boolean =>
  /^(?:entryPoints|providers|certificatesResolvers|core)\./i.test(name);
const isDynamic = ([name]: Option): boolean => /^(?:http|tcp|udp|tls)(?:\.|$)/i.test(name);

/** Of several services that run Traefik, the one that publishes the gateway's ports. */
export function findTraefik(specs: readonly ServiceSpec[]): ServiceSpec | undefined {
  const all = specs.filter(
    ({ TaskTemplate: { ContainerSpec: container } }) =>
      /(?:^|\/)traefik(?:[:@][^/]*)?$/.test(container?.Image ?? '') ||
      container?.Args?.some((word) => /^--entryPoints\.[^.]+\.address/i.test(word)),
  );
  const publishing = all.filter(({ EndpointSpec }) =>
    EndpointSpec?.Ports?.some(({ PublishedPort: port }) => port === 80 || port === 443),
  );
  const found = publishing.length > 0 ? publishing : all;
  if (found.length <= 1) return found[0];
  throw invalidArgument(
    `several services run Traefik (${found.map(({ Name }) => Name).join(', ')}): choose one with --traefik-service`,
  );
}

/** The configs and secrets of a service, by their paths in its containers. */
export function mountedFiles(view: ClusterView, spec: ServiceSpec): ConfigFile[] {
  const { Configs, Secrets } = spec.TaskTemplate.ContainerSpec ?? {};
  const file = (folder: string, target = '', data = ''): ConfigFile => ({
    name: posix.resolve(folder, target),
    text: Buffer.from(data, 'base64').toString(),
  });
  return [
    ...(Configs ?? []).map(({ File, ConfigID = '' }) =>
      file('/', File?.Name, view.configs.get(ConfigID)?.spec.Data),
    ),
    ...(Secrets ?? []).map(({ File, SecretID = '' }) =>
      file('/run/secrets', File?.Name, view.secrets.get(SecretID)?.spec.Data),
    ),
  ];
}

/** A `given` file that cannot be read throws. A `mounted` one causes a warning. */
export function readSources(
  spec: ServiceSpec | undefined,
  { mounted, given }: Record<'mounted' | 'given', readonly ConfigFile[]>,
): Sources {
  const { Command, Args, Env, Mounts } = spec?.TaskTemplate.ContainerSpec ?? {};
  const variables = new Map(
    (Env ?? []).map((each) => each.split(/=(.*)/s, 2) as Option).filter((pair) => pair.length > 1),
  );
  const warnings: string[] = [];
  const read = (file: ConfigFile): Option[] => {
    const { value = [], error } = attempt(() => optionsOfFile(file, variables));
    if (error !== undefined) warnings.push(`${error}. Pass a corrected copy with --traefik-config`);
    return value;
  };
  const mountAt = (path: string) =>
    Mounts?.find(({ Target }) => Target && (isIn(path, Target) || isIn(Target, path)));
  const missing = (path: string, content: string): void => {
    const source = mountAt(path)?.Source;
    warnings.push(
      `cannot read ${path}${source ? ` (mounted from ${source})` : ''}, because it is not a Docker config. Any ${content} that it sets will be lost. Pass it with --traefik-config`,
    );
  };
  const fromGiven = given
    .filter((file) => usersIn(file).length === 0)
    .flatMap((file) => readGiven(file, variables));

  // Traefik reads only the first of these that exists: a file, flags, variables.
  const flags = optionsOfFlags([...(Command ?? []), ...(Args ?? [])]);
  const named = valueIn(flags, /^configFile$/i);
  const paths = named ? [posix.resolve('/', named)] : defaultPaths;
  const [file] = paths.flatMap((path) => mounted.filter(({ name }) => name === path));
  const hidden = named ?? paths.find((path) => Mounts?.some(({ Target }) => Target === path));
  let startup = fromGiven.filter(isStartup);
  if (startup.length === 0 && spec) {
    if (file) startup = read(file).filter(isStartup);
    else if (!hidden) startup = (flags.length > 0 ? flags : optionsOfVariables(variables)).filter(isStartup);
    const mayHaveFile = Mounts?.some(({ Target }) => Target && isIn('/etc/traefik', Target));
    if (!file && (startup.length === 0 || mayHaveFile))
      missing(hidden ?? '/etc/traefik/traefik.yml', 'redirects, passwords or allow lists');
  }

  const place =
    valueIn(startup, /^providers\.file\.directory$/i) || valueIn(startup, /^providers\.file\.filename$/i);
  const files = mounted.filter(
    ({ name }) => /\.(?:ya?ml|toml)$/i.test(name) && (place ? isIn(name, place) : startup.length === 0),
  );
  if (place && !fromGiven.some(isDynamic) && (files.length === 0 || mountAt(place)))
    missing(place, 'middlewares, routers or client certificate checks');
  const isReplaced = ({ name }: ConfigFile) => given.some((each) => each.name === posix.basename(name));
  const dynamic = [...files.filter((each) => !isReplaced(each)).flatMap(read), ...fromGiven].filter(
    isDynamic,
  );
  return { startup, dynamic, usersFiles: [...mounted, ...given].flatMap(usersIn), warnings };
}

function readGiven(file: ConfigFile, variables: ReadonlyMap<string, string>): Option[] {
  const options = optionsOfFile(file, variables);
  if (options.some((each) => isStartup(each) || isDynamic(each)) || !/^[ \t]*[^#\s]/m.test(file.text))
    return options;
  throw invalidArgument(
    `${file.name} is neither an htpasswd file nor a Traefik configuration with entryPoints, providers, http or tls`,
  );
}

function usersIn(file: ConfigFile): Option[] {
  const { value } = attempt(() => parseHtpasswd(file.text));
  return value ? [[file.name, value.map(({ name, hash }) => `${name}:${hash}`).join()]] : [];
}

function isIn(path: string, folder: string): boolean {
  return `${posix.resolve('/', path)}/`.startsWith(`${posix.resolve('/', folder)}/`);
}
