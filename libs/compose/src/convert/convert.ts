/**
 * Converts a project to the specs of a stack. Everything that `docker stack deploy` supports is converted identically.
 * Our own additions (dependencies, aliases, pinned volumes) are service labels, so that switching between the two
 * commands replaces no task.
 */
import { hookNameOf, isJob, serviceLabels, serviceNameLengthMax, type ServiceSpec } from '#libs/model';
import { ComposeError } from '../contract.js';
import type { Project } from '../load/project.js';
import type { ExistingData } from './bind-volumes.js';
import { buildOf } from './build.js';
import { containerOf } from './container.js';
import { defaultCheckLabels } from './default-check.js';
import { aliasesOf, dependenciesAmong, dependenciesOf, type Dependency } from './dependencies.js';
import {
  logDriverOf,
  modeOf,
  placementOf,
  resourcesOf,
  restartPolicyOf,
  updateConfigOf,
} from './deploy-section.js';
import { endpointOf, networksOf } from './endpoints.js';
import { compact, Field } from './field.js';
import { hooksOf, withHooks } from './hooks.js';
import { imageNameOf, imageOf } from './image.js';
import type { MountContext } from './mounts.js';
import { ProjectBinds } from './project-binds.js';
import { Resources } from './resources.js';
import { pinLabelOf, withVolumeGroups } from './service-data.js';
import { hasRoute, startFirstDefaults } from './update-order.js';
import { imageLabel, type Build, type OutputOf, type Stack, type StackService } from './stack.js';
import { blanksOf } from './blanks.js';
import { scheduleLabelsOf } from './jobs.js';
import { previewSettingsOf } from './preview.js';

export interface ConvertOptions {
  /** Writable data directories of the project become named volumes. */
  bindsAsVolumes?: boolean;
  /** Used with `bindsAsVolumes`, so that binds keep the volumes that already hold their data. */
  existing?: ExistingData;
  /** The images of services with `build` exist already. */
  skipsBuilds?: boolean;
  /** The stack is for a preview, which has the scrubs and lacks the skipped services. See `previewStack` for the rest. */
  isPreview?: boolean;
  /** Returns the secret that a command prints. */
  outputOf?: OutputOf;
}

interface Relations {
  dependencies: readonly Dependency[];
  aliases: Iterable<string>;
  isAwaited: boolean;
}

/** Throws `ComposeError` if the project cannot be deployed. */
export function convertProject(project: Project, options: ConvertOptions = {}): Stack {
  const root = new Field(project.model, [], project.model.at, project.sources);
  const resources = new Resources(project, root, options.outputOf);
  const declared = root.get('services');
  const isLeftOut = (service: Field): boolean =>
    previewSettingsOf(service)[options.isPreview ? 'isSkipped' : 'isScrub'];
  for (const service of declared.children().filter(isLeftOut)) service.skip();
  const present = declared.children().filter((service) => !isLeftOut(service));
  if (present.length === 0)
    declared.fail(`every service is ${options.isPreview ? 'skipped in previews' : 'a scrub'}`);
  const dependencies = dependenciesAmong(present, dependenciesOf(declared, project.inactive));
  const aliases = aliasesOf(declared);
  const { existing = { volumes: [], services: [] } } = options;
  const hooks = new Map(present.map((service) => [service.key, hooksOf(service)]));
  const binds = new ProjectBinds(
    [...present, ...[...hooks.values()].flat()],
    resources,
    options.bindsAsVolumes ? existing : undefined,
  );
  const awaited = new Set(
    [...dependencies.values()]
      .flat()
      .flatMap(({ key, condition }) => (condition === 'completed' ? [key] : [])),
  );
  const services = [...dependencies].flatMap(([key, own]) => {
    const isAwaited = awaited.has(key) || previewSettingsOf(declared.get(key)).isScrub;
    const relations = { dependencies: own, aliases: aliases.get(key) ?? [], isAwaited };
    return withHooks(
      serviceOf(declared.get(key), relations, { resources, binds }, options),
      hooks.get(key)!,
      { resources, binds },
    );
  });
  for (const { key, spec } of services.filter(({ key }) => dependencies.has(key))) {
    spec.Labels = {
      ...defaultCheckLabels(spec),
      ...restartLabels(spec, declared.get(key)),
      ...ownNameLabels(spec, declared.get(key)),
      ...spec.Labels,
    };
    Object.assign(spec, startFirstDefaults(spec, declared.get(key)));
  }
  checkNames(services);

  resources.addUnused();
  for (const key of ['version', 'name']) root.get(key).skip();
  root.warnOfUnread();
  return {
    name: project.name,
    services: withVolumeGroups(withSharedBuilds(services)),
    networks: [...resources.networks.values()],
    payloads: [...resources.payloads.values()],
    externals: [...resources.externals.values()],
    inactive: project.inactive
      .flatMap((key) => [key, hookNameOf(key)])
      .map((key) => resources.serviceName(key)),
    dataDirectories: binds.dataDirectories(),
    secretValues: [...resources.secretValues],
    warnings: project.sources.warnings,
  };
}

function serviceOf(
  service: Field,
  relations: Relations,
  context: MountContext,
  options: ConvertOptions,
): StackService {
  const { resources } = context;
  const { dependencies, isAwaited } = relations;
  const [deploy, image] = [service.get('deploy'), service.get('image')];
  const Name = resources.serviceName(service.key);
  if (Name !== resources.scoped(service.key))
    service.warn(
      `the cluster does not allow this name, so the service is called ${Name}. Other services still reach it as ${service.key}`,
    );
  if (service.get('provider').isSet)
    service.get('provider').fail('services that use "provider" are not supported');
  if (options.skipsBuilds) service.get('build').skip();
  const build = options.skipsBuilds ? undefined : buildOf(service, resources);
  const sources = service.get('build').get('context');
  if (image.text() === undefined && !sources.isSet) service.fail('the service needs "image" or "build"');
  const written = image.text() ?? Name.toLowerCase();
  const Mode = modeOf(service, isAwaited);
  const rolloutOf = (key: string): ServiceSpec['UpdateConfig'] => {
    if (!isJob({ Mode })) return updateConfigOf(deploy.get(key));
    deploy.get(key).ignore('jobs have no rolling updates. A job runs again when you change it');
    return undefined;
  };
  const endpoint = endpointOf(service, resources);
  const spec: ServiceSpec = compact({
    Name,
    TaskTemplate: compact({
      ContainerSpec: containerOf(service, imageOf(image, written), context),
      Resources: resourcesOf(service),
      RestartPolicy: restartPolicyOf(service, isAwaited),
      Placement: placementOf(service),
      Networks: networksOf(service, resources),
      LogDriver: logDriverOf(service),
    }),
    Mode,
    UpdateConfig: rolloutOf('update_config'),
    RollbackConfig: rolloutOf('rollback_config'),
    EndpointSpec: endpoint.spec,
  });
  spec.Labels = resources.labels({ ...labelsOf(service, relations, resources), [imageLabel]: written });
  // If the user has set the bindings label, merge it with the bindings from `ports`. Dropping those would make their
  // ports public.
  for (const [name, value] of Object.entries(endpoint.labels ?? {}))
    spec.Labels[name] = [value, spec.Labels[name]].filter(Boolean).join(',');
  spec.Labels = { ...spec.Labels, ...pinLabelOf(spec) };
  noteLocalKeys(service);
  const after = dependencies.map(({ key, isRequired }) => ({ key, isRequired }));
  const { key, at } = service;
  const found = compact({ build, openPorts: endpoint.openPorts, blanks: blanksOf(service) });
  return { key, at, spec, after, ...found };
}

/** Labels that the user wrote under `deploy.labels` take precedence. */
function labelsOf(
  service: Field,
  { dependencies, aliases }: Relations,
  resources: Resources,
): Record<string, string> {
  const deploy = service.get('deploy');
  // The cluster reads routes from service labels, but a file written for one machine has them in container labels. Copy
  // them to the service.
  const lifted = Object.entries(service.get('labels').mapping()).filter(
    ([name]) => name.startsWith('enxame.') || name.startsWith('traefik.'),
  );
  const own = { ...Object.fromEntries(lifted), ...deploy.get('labels').mapping() };
  for (const { name } of [serviceLabels.certificate.secrets, serviceLabels.http.auth])
    if (own[name]) own[name] = own[name].replace(/[^,\s]+/g, (key) => resources.secretName(key, service));
  const required = dependencies.filter(({ isRequired }) => isRequired);
  const nameOf = (key: string): string => resources.serviceName(key).slice(resources.scoped('').length);
  const added = compact({
    [serviceLabels.startOrder.dependencies.name]:
      required.map(({ key, condition }) => `${nameOf(key)}:${condition}`).join(',') || undefined,
    [serviceLabels.compose.aliases.name]: [...aliases].sort().join(',') || undefined,
  });
  return { ...(added as Record<string, string>), ...scheduleLabelsOf(service), ...own };
}

/** Skips or warns about keys that only apply to running Compose on the user's machine. */
function noteLocalKeys(service: Field): void {
  for (const key of ['profiles', 'attach']) service.get(key).skip();

  service
    .get('x-ports')
    .ignore(
      `use "ports" to publish a port, or the label ${serviceLabels.http.sites.name} to route a host name`,
    );
  const policy = service.get('pull_policy');
  if (policy.text() === 'build') policy.ignore('an image is built when its sources change, or with --build');
  else if (policy.text() !== 'always')
    policy.ignore('use --resolve-image to control when the registry is queried');
}

/**
 * Compose runs a service without `restart` once, but a cluster must bring a server back after a crash or a power cut. So
 * only exit code 0 ends it, and not even that if the file declares it a server or was written for a cluster.
 */
function restartLabels(spec: ServiceSpec, service: Field): Record<string, string> {
  const isDeclared = ['restart', 'deploy', 'ports', 'healthcheck'].some((key) => service.get(key).isSet);
  const isExempt = isJob(spec) || hasRoute(spec) || serviceLabels.cron.schedule.isSetOn(spec);
  return isDeclared || isExempt ? {} : { [serviceLabels.compose.restart.name]: 'unless-done' };
}

/** With `dnsrr`, the name lists all replicas, as in Compose. A job is left alone, because any change runs it again. */
function ownNameLabels(spec: ServiceSpec, service: Field): Record<string, string> {
  const hasName = spec.TaskTemplate.Networks?.some(({ Aliases }) => Aliases?.includes(service.key));
  if (
    !hasName ||
    spec.EndpointSpec?.Mode === 'dnsrr' ||
    isJob(spec) ||
    serviceLabels.cron.schedule.isSetOn(spec)
  )
    return {};
  const names = new Set([service.key, service.get('container_name').text() ?? service.key]);
  return {
    [serviceLabels.compose.ownNames.name]: [...names]
      .filter((name) => /^[\w.-]{1,253}$/.test(name))
      .join(','),
  };
}

function checkNames(services: readonly StackService[]): void {
  const names = new Set<string>();
  for (const { at, spec } of services) {
    const { Name: name } = spec;
    if (name.length > serviceNameLengthMax)
      throw new ComposeError(
        at,
        `the service name ${name} is longer than ${serviceNameLengthMax} characters. Choose a shorter project name with -p`,
      );
    if (names.has(name))
      throw new ComposeError(at, `two services or pre_start hooks would both be named ${name}. Rename one`);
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
