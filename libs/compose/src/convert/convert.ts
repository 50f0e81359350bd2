/**
 * Converts a project to the specs of a stack. What `docker stack deploy` converts comes out the same. Our own additions
 * (dependencies, aliases, pinned volumes) are service labels, so that alternating the two commands replaces no task.
 */
import { isJob, serviceLabels, serviceNameLengthMax, type ServiceSpec } from '#libs/model';
import { ComposeError } from '../contract.js';
import type { Project } from '../load/project.js';
import { buildOf } from './build.js';
import { containerOf } from './container.js';
import { aliasesOf, dependenciesOf, type Dependency } from './dependencies.js';
import { modeOf, placementOf, resourcesOf, restartPolicyOf, updateConfigOf } from './deploy-section.js';
import { endpointOf, networksOf } from './endpoints.js';
import { compact, Field, unlessEmpty } from './field.js';
import { withHooks } from './hooks.js';
import { imageNameOf, imageOf } from './image.js';
import { Resources } from './resources.js';
import { imageLabel, type Build, type Stack, type StackService } from './stack.js';

export interface ConvertOptions {
  /** Writable data directories of the project become named volumes. */
  bindsAsVolumes?: boolean;
  /** The images of services with `build` exist already. */
  skipsBuilds?: boolean;
}

interface Relations {
  dependencies: readonly Dependency[];
  aliases: Iterable<string>;
  isAwaited: boolean;
}

/** Throws `ComposeError` for what cannot be deployed. */
export function convertProject(project: Project, options: ConvertOptions = {}): Stack {
  const root = new Field(project.model, [], project.model.at, project.sources);
  const resources = new Resources(project, root);
  const declared = root.get('services');
  const dependencies = dependenciesOf(declared, project.inactive);
  const aliases = aliasesOf(declared);
  const awaited = new Set(
    [...dependencies.values()]
      .flat()
      .flatMap(({ key, condition }) => (condition === 'completed' ? [key] : [])),
  );
  const services = [...dependencies].flatMap(([key, own]) => {
    const relations = { dependencies: own, aliases: aliases.get(key) ?? [], isAwaited: awaited.has(key) };
    return withHooks(
      serviceOf(declared.get(key), relations, resources, options),
      declared.get(key),
      resources,
    );
  });
  checkNames(services);
  resources.addUnused();
  for (const key of ['version', 'name']) root.get(key).skip();
  root.warnOfUnread();
  return {
    name: project.name,
    services: withSharedBuilds(services),
    networks: [...resources.networks.values()],
    payloads: [...resources.payloads.values()],
    externals: [...resources.externals.values()],
    inactive: project.inactive.map((key) => resources.scoped(key)),
    warnings: project.sources.warnings,
  };
}

function serviceOf(
  service: Field,
  relations: Relations,
  resources: Resources,
  options: ConvertOptions,
): StackService {
  const { dependencies, isAwaited } = relations;
  const [deploy, logging, image] = [service.get('deploy'), service.get('logging'), service.get('image')];
  const Name = resources.scoped(service.key);
  if (service.get('provider').isSet)
    service.get('provider').fail('services that use "provider" are not supported');
  if (options.skipsBuilds) service.get('build').skip();
  const build = options.skipsBuilds ? undefined : buildOf(service, resources);
  const sources = service.get('build').get('context');
  if (image.text() === undefined && !sources.isSet) service.fail('the service needs "image" or "build"');
  const written = image.text() ?? Name.toLowerCase();
  const bindContext = {
    resources,
    buildContext: sources.isSet ? sources.path() : undefined,
    bindsAsVolumes: options.bindsAsVolumes ?? false,
  };
  const Mode = modeOf(service, isAwaited);
  const rolloutOf = (key: string): ServiceSpec['UpdateConfig'] => {
    if (!isJob({ Mode })) return updateConfigOf(deploy.get(key));
    deploy.get(key).ignore('jobs have no rolling updates. A job runs again when you change it');
    return undefined;
  };
  const spec: ServiceSpec = compact({
    Name,
    TaskTemplate: compact({
      ContainerSpec: containerOf(service, imageOf(image, written), bindContext),
      Resources: resourcesOf(service),
      RestartPolicy: restartPolicyOf(service, isAwaited),
      Placement: placementOf(service),
      Networks: networksOf(service, resources),
      LogDriver: logging.isSet
        ? compact({
            Name: logging.get('driver').text(),
            Options: unlessEmpty(logging.get('options').mapping()),
          })
        : undefined,
    }),
    Mode,
    UpdateConfig: rolloutOf('update_config'),
    RollbackConfig: rolloutOf('rollback_config'),
    EndpointSpec: endpointOf(service),
  });
  spec.Labels = resources.labels({ ...labelsOf(service, spec, relations), [imageLabel]: written });
  noteLocalKeys(service);
  const after = dependencies.map(({ key, isRequired }) => ({ key, isRequired }));
  return { key: service.key, at: service.at, spec, after, ...(build && { build }) };
}

/** What the user wrote under `deploy.labels` wins. */
function labelsOf(
  service: Field,
  spec: ServiceSpec,
  { dependencies, aliases }: Relations,
): Record<string, string> {
  const deploy = service.get('deploy');
  // The cluster reads service labels, but a file written for one machine has routes among the container's labels.
  const lifted = Object.entries(service.get('labels').mapping()).filter(
    ([name]) => name.startsWith('enxame.') || (name.startsWith('traefik.') && !deploy.isSet),
  );
  const own = { ...Object.fromEntries(lifted), ...deploy.get('labels').mapping() };
  const required = dependencies.filter(({ isRequired }) => isRequired);
  const hasLocalVolume = spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Type, Source, VolumeOptions }) => {
    const { Name: driver = 'local', Options } = VolumeOptions?.DriverConfig ?? {};
    return Type === 'volume' && Source !== undefined && driver === 'local' && Options === undefined;
  });
  const isSingle = spec.Mode?.Replicated?.Replicas === 1 && own['enxame.scale'] === undefined;
  const added = compact({
    'enxame.depends-on': required.map(({ key, condition }) => `${key}:${condition}`).join(',') || undefined,
    'enxame.volumes': isSingle && hasLocalVolume ? 'pinned' : undefined,
    [serviceLabels.compose.aliases.name]: [...aliases].sort().join(',') || undefined,
  });
  return { ...(added as Record<string, string>), ...own };
}

/** Keys that are about running Compose on the user's machine. */
function noteLocalKeys(service: Field): void {
  for (const key of ['profiles', 'attach']) service.get(key).skip();
  service.get('develop').ignore('only "docker compose" can watch files');
  service
    .get('x-ports')
    .ignore('use "ports" to publish a port, or the label enxame.http to route a host name');
  const policy = service.get('pull_policy');
  if (policy.text() !== 'always' && policy.text() !== 'build')
    policy.ignore('use --resolve-image to control when the registry is queried');
}

function checkNames(services: readonly StackService[]): void {
  const names = new Set<string>();
  for (const { at, spec } of services) {
    const { Name: name } = spec;
    if (name.length > serviceNameLengthMax)
      throw new ComposeError(
        at,
        `the service name ${name} is longer than ${serviceNameLengthMax} characters`,
      );
    if (!/^[\w-]+(?<![-_])$/.test(name))
      throw new ComposeError(
        at,
        `the service name ${name} may contain only letters, digits, "-" and "_", and must end with a letter or digit`,
      );
    if (names.has(name)) throw new ComposeError(at, `a service and a pre_start hook are both named ${name}`);
    names.add(name);
  }
}

/** A service or hook whose image another service builds uses that build. */
function withSharedBuilds(services: readonly StackService[]): StackService[] {
  const builds = new Map<string, Build>();
  for (const service of services) if (service.build) builds.set(imageNameOf(service.spec), service.build);
  return services.map((service) => ({
    ...service,
    build: service.build ?? builds.get(imageNameOf(service.spec)),
  }));
}
