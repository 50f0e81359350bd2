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

/** A way in which a site could lose its protection in the migration. */
export interface Risk {
  message: string;
  /** False if there is no evidence that the site has a protection to lose. */
  isCertain: boolean;
}

export interface Sources {
  /** Traefik's static configuration, and its dynamic configuration from files. Each is empty if it was not found. */
  startup: Option[];
  dynamic: Option[];
  /** The rest of the static configuration, such as logs and metrics. No route depends on it. */
  others: Option[];
  /** The path and the users of each htpasswd file. */
  usersFiles: Option[];
  unread: Risk[];
}

const defaultPaths = ['/etc/traefik', '/root/.config', ''].flatMap((folder) =>
  ['toml', 'yaml', 'yml'].map((extension) => `${folder}/traefik.${extension}`),
);
const isStartup = ([name]: Option): boolean =>
  /^(?:entryPoints|providers|certificatesResolvers|core)\./i.test(name);
const isDynamic = ([name]: Option): boolean => /^(?:http|tcp|udp|tls)(?:\.|$)/i.test(name);

export const isGatewayPort = (port: number | undefined): boolean => port === 80 || port === 443;

export function publishesGatewayPort({ EndpointSpec }: ServiceSpec): boolean {
  return EndpointSpec?.Ports?.some(({ PublishedPort }) => isGatewayPort(PublishedPort)) ?? false;
}

/** Returns the Traefik services that publish a gateway port, or all Traefik services if none does. */
export function traefikServices(specs: readonly ServiceSpec[]): ServiceSpec[] {
  const all = specs.filter((spec) => {
    const { Image = '', Command, Args, Env, Mounts } = spec.TaskTemplate.ContainerSpec ?? {};
    const words = [...(Command ?? []), ...(Args ?? []), ...(Env ?? [])];
    const names = [spec.Name, posix.basename(Image), ...(Mounts ?? []).map(({ Target = '' }) => Target)];
    return (
      /(?:^|\/)traefik(?:[:@][^/]*)?$/.test(Image) ||
      words.some((word) => /--entryPoints\.[\w-]+\.address|^TRAEFIK_ENTRYPOINTS_\w+_ADDRESS=/i.test(word)) ||
      // People build their own images to include the configuration.
      (publishesGatewayPort(spec) && names.some((name) => /traefik/i.test(name)))
    );
  });
  return all.some(publishesGatewayPort) ? all.filter(publishesGatewayPort) : all;
}

export function findTraefik(specs: readonly ServiceSpec[]): ServiceSpec | undefined {
  const found = traefikServices(specs);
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

/** Throws if a `given` file cannot be parsed. A `mounted` file that cannot be parsed is listed in `unread`. */
export function readSources(
  spec: ServiceSpec | undefined,
  { mounted, given }: Record<'mounted' | 'given', readonly ConfigFile[]>,
): Sources {
  const { Command, Args, Env, Mounts } = spec?.TaskTemplate.ContainerSpec ?? {};
  const variables = new Map(
    (Env ?? []).map((each) => each.split(/=(.*)/s, 2) as Option).filter((pair) => pair.length > 1),
  );
  const unread: Risk[] = [];
  const read = (file: ConfigFile): Option[] => {
    const { value = [], error } = attempt(() => optionsOfFile(file, variables));
    if (error !== undefined)
      unread.push({
        message: `${error}. Pass a corrected copy of the same name with --traefik-config`,
        isCertain: true,
      });
    return value;
  };
  const mountAt = (path: string) =>
    Mounts?.find(({ Target }) => Target && (isIn(path, Target) || isIn(Target, path)));
  const missing = (path: string, content: string, isCertain = true): void => {
    const source = mountAt(path)?.Source;
    unread.push({
      message: `cannot read ${path}${source ? ` (mounted from ${source})` : ''}, because it is not a Docker config. Any ${content} that it sets would be lost. ${isCertain ? 'Pass' : 'If it exists, pass'} it with --traefik-config, together with Traefik's other files`,
      isCertain,
    });
  };
  const givenOptions = given
    .filter((file) => usersIn(file).length === 0)
    .map((file) => readGiven(file, variables));
  const fromGiven = givenOptions.flat();

  // Traefik reads only the first of these that exists: a file, flags, variables.
  const flags = optionsOfFlags([...(Command ?? []), ...(Args ?? [])]);
  const named = valueIn(flags, /^configFile$/i);
  const paths = named ? [posix.resolve('/', named)] : defaultPaths;
  const [file] = paths.flatMap((path) => mounted.filter(({ name }) => name === path));
  const hidden = named ?? paths.find((path) => Mounts?.some(({ Target }) => Target === path));
  let startupSource = fromGiven;
  let startup = fromGiven.filter(isStartup);
  if (startup.length === 0 && spec) {
    if (file) startupSource = read(file);
    else if (!hidden) startupSource = flags.length > 0 ? flags : optionsOfVariables(variables);
    startup = startupSource.filter(isStartup);
    const mayHaveFile = Mounts?.some(({ Target }) => Target && isIn('/etc/traefik', Target));
    if (!file && (startup.length === 0 || mayHaveFile))
      missing(
        hidden ?? '/etc/traefik/traefik.yml',
        'redirects, passwords or allow lists',
        Boolean(hidden || (mayHaveFile && startup.length === 0)),
      );
  }

  const place =
    valueIn(startup, /^providers\.file\.directory$/i) || valueIn(startup, /^providers\.file\.filename$/i);
  const files = mounted.filter(
    ({ name }) => /\.(?:ya?ml|toml)$/i.test(name) && (place ? isIn(name, place) : startup.length === 0),
  );
  if (place) {
    // Count the `given` files instead of matching their names, because the user's copies may have any name. The static
    // configuration file may also serve as the dynamic one.
    const isOwnFile = paths.includes(posix.resolve('/', place));
    const givenCount = givenOptions.filter(
      (each) => isOwnFile || each.some(isDynamic) || each.length === 0,
    ).length;
    const bound = (Mounts ?? []).filter(
      ({ Target = '' }) =>
        isIn(Target, place) && /\.(?:ya?ml|toml)$/i.test(Target) && !paths.includes(Target),
    );
    const isRead = files.some(({ name }) => isIn(place, name)) || (files.length > 0 && !mountAt(place));
    if (!isRead && givenCount < Math.max(1, bound.length))
      missing(place, 'middlewares, routers or client certificate checks');
  }
  const isReplaced = ({ name }: ConfigFile) => given.some((each) => each.name === posix.basename(name));
  const dynamic = [...files.filter((each) => !isReplaced(each)).flatMap(read), ...fromGiven].filter(
    isDynamic,
  );
  const others = startupSource.filter((each) => !isStartup(each) && !isDynamic(each));
  return { startup, dynamic, others, usersFiles: [...mounted, ...given].flatMap(usersIn), unread };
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
  return `${posix.resolve('/', path)}/`.startsWith(posix.join('/', folder, '/'));
}
