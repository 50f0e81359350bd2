/** Turns a project's stack into that of a preview, and keeps scrubs out of every other stack. Pure. */
import {
  asPreview,
  passwordSecretOf,
  previewImageLabel,
  previewUser,
  serviceLabels,
  settingsOf,
} from '#libs/model';
import type { PreviewRules, ServiceSpec } from '#libs/model';
import { hash } from 'node:crypto';
import { ComposeError, type Warning } from '../contract.js';
import type { Field } from './field.js';
import { imageNameOf } from './image.js';
import { dataOf } from './resources.js';
import { mountedDataOf } from './service-data.js';
import { imageLabel, stackLabel, type Build, type Stack, type StackService } from './stack.js';

const { http, startOrder, preview: labels, cron } = serviceLabels;

/** Read before the conversion, so that a service that is left out needs none of its files and secrets. */
export function previewSettingsOf(service: Field): { isSkipped: boolean; isScrub: boolean } {
  const Labels = { ...service.get('labels').mapping(), ...service.get('deploy').get('labels').mapping() };
  const { presence, isScrub, error } = settingsOf({ Labels }).preview;
  if (error !== undefined) service.fail(error);
  return { isSkipped: presence === 'skip', isScrub };
}

/** The keys of the volumes that should get a copy. */
export function volumesToCopy({ name, services }: Stack): string[] {
  const volumesOf = ({ spec }: StackService): string[] =>
    mountedDataOf(spec).flatMap((data) =>
      data.kind === 'volume' && data.name.startsWith(`${name}_`) ? data.name : [],
    );
  const empty = services.filter(({ spec }) => settingsOf(spec).preview.data === 'empty').flatMap(volumesOf);
  const copied = services.flatMap(volumesOf).filter((volume) => !empty.includes(volume));
  return [...new Set(copied)].map((volume) => volume.slice(name.length + 1));
}

export function previewStack(stack: Stack, rules: PreviewRules, password: string): Stack {
  const [external] = stack.externals;
  if (external)
    throw new ComposeError(
      external.at,
      `a preview cannot use the external ${external.kind} ${external.name}. Give it its own in another Compose file, or leave the service out with the label ${labels.presence.name}=skip`,
    );
  const hosts = hostsOf(stack.services, rules);
  const services = afterScrubs(withOwnImages(stack)).map((service) => ({
    ...service,
    spec: asPreview(withHosts(service.spec, hosts), rules),
    openPorts: rules.allows.includes('ports')
      ? service.openPorts?.map((open) => ({ ...open, port: { ...open.port, PublishedPort: undefined } }))
      : [],
  }));
  // The password is long and random, so a quick hash is enough.
  const passwords = Buffer.from(`${previewUser}:{SHA}${hash('sha1', password, 'base64')}\n`);
  const secret = {
    Name: passwordSecretOf(stack.name),
    Labels: { [stackLabel]: stack.name },
    ...dataOf(passwords),
  };
  const Internal = !rules.allows.includes('outgoing');
  return {
    ...stack,
    services,
    networks: stack.networks.map(({ at, spec: { IPAM: _subnets, ...spec } }) => ({
      at,
      spec: { ...spec, ...(Internal && { Internal }) },
    })),
    payloads: [
      ...stack.payloads,
      { kind: 'secret', at: services[0]!.at, title: 'preview-password', spec: secret },
    ],
    warnings: [...stack.warnings, ...stack.services.flatMap(traefikWarning)],
  };
}

function traefikWarning({ at, key, spec }: StackService): Warning[] {
  const hasRouter = Object.keys(spec.Labels ?? {}).some((name) => name.startsWith('traefik.http.routers.'));
  const message = `service ${key} gets no link, because a preview drops Traefik's labels. Add the label ${http.sites.name}`;
  return hasRouter && !http.sites.isSetOn(spec) ? [{ ...at, message }] : [];
}

/** Services that share a host name in production share one in the preview. */
function hostsOf(services: readonly StackService[], { name, domain }: PreviewRules): Map<string, string> {
  const sites = services.flatMap(({ key, spec }) =>
    (settingsOf(spec).http.sites ?? []).map((site) => ({ key, ...site })),
  );
  const hosts = new Map<string, string>();
  for (const { key, host } of sites.sort((a, b) => a.path.length - b.path.length)) {
    const word = key
      .toLowerCase()
      .replace(/[^a-z\d]+/g, '-')
      .replace(/^-/, '')
      .slice(0, 28)
      .replace(/-$/, '');
    for (let number = 1; !hosts.has(host); number++) {
      const own = `${word}${number > 1 ? `-${number}` : ''}-${name}.${domain}`;
      if (![...hosts.values()].includes(own)) hosts.set(host, own);
    }
  }
  return hosts;
}

function withHosts(spec: ServiceSpec, hosts: ReadonlyMap<string, string>): ServiceSpec {
  const sites = settingsOf(spec).http.sites?.map(
    ({ host, port, path }) => `${hosts.get(host)}${port ? `:${port}` : ''}${path}`,
  );
  return sites ? withLabels(spec, { [http.sites.name]: sites.join() }) : spec;
}

const withLabels = (spec: ServiceSpec, added: Record<string, string>): ServiceSpec => ({
  ...spec,
  Labels: { ...spec.Labels, ...added },
});

/** Gives built images the preview's own names, because a build under the file's name would replace production's image. */
function withOwnImages({ name, services }: Stack): StackService[] {
  const images = new Map<string, string>();
  const builds = new Map<Build, Build>();
  for (const { build, spec } of services) {
    if (build === undefined) continue;
    if (!images.has(imageNameOf(spec))) images.set(imageNameOf(spec), `${spec.Name.toLowerCase()}:latest`);
    const own = { ...(JSON.parse(build.options['labels'] ?? '{}') as object), [previewImageLabel]: name };
    builds.set(build, { ...build, tags: [], options: { ...build.options, labels: JSON.stringify(own) } });
  }
  return services.map((service) => {
    const { build, spec } = service;
    if (build === undefined) return service;
    const Image = images.get(imageNameOf(spec))!;
    const TaskTemplate = {
      ...spec.TaskTemplate,
      ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Image },
    };
    return {
      ...service,
      build: builds.get(build),
      spec: { ...withLabels(spec, { [imageLabel]: Image }), TaskTemplate },
    };
  });
}

/** Every service that mounts a volume waits for every scrub. */
function afterScrubs(services: readonly StackService[]): StackService[] {
  const scrubs = services.filter(({ spec }) => settingsOf(spec).preview.isScrub);
  const others = services.filter((service) => !scrubs.includes(service));
  for (const { at, key, after, spec } of scrubs) {
    if (after.some((each) => others.some((other) => other.key === each.key)))
      throw new ComposeError(
        at,
        `the scrub ${key} runs before the other services, so it cannot depend on one. Start a database server in its command`,
      );
    if (cron.schedule.isSetOn(spec))
      throw new ComposeError(
        at,
        `the scrub ${key} runs once for each copy, so it must be under "services", without a schedule`,
      );
  }
  const awaited = scrubs.map(({ spec }) => `${spec.Name}:completed`);
  const waiting = others.map((service) => {
    const { spec, after } = service;
    if (scrubs.length === 0 || !mountedDataOf(spec).some(({ kind }) => kind !== 'anonymous')) return service;
    const dependencies = [startOrder.dependencies.textIn(spec) ?? [], awaited].flat().join();
    return {
      ...service,
      spec: withLabels(spec, { [startOrder.dependencies.name]: dependencies }),
      after: [...after, ...scrubs.map(({ key }) => ({ key, isRequired: true }))],
    };
  });
  return [...scrubs, ...waiting];
}
