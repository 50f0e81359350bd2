/**
 * Admits the services of previews: rules 2 and 5 of docs/deploy/previews.md. Unlike the other rules of admission, these hold
 * for every caller and every write, whatever is stored already. Pure.
 */
import {
  asPreview,
  isJob,
  previewStackOf,
  serviceLabels,
  settingsOf,
  stackLabel,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { dependenciesOf, findDependency } from '#libs/orchestrator';
import { networkRefusal, serviceRefusal } from '../../access/tokens/policy/spec-allowlist.js';
import { owns, previewPolicies, previews, rulesOf, scrubNameOf, type Preview } from './preview-tables.js';
import { refusal } from '../refusal.js';

const servicesMax = 50;
const { isScrub: scrubLabel } = serviceLabels.preview;

/** Finds the preview by the service's name or by its stack, so that neither can be changed to escape the rules. */
function previewOf(view: ClusterView, { Name, Labels }: ServiceSpec): Readonly<Preview> | undefined {
  return [...previews.rows(view).all()].find(
    (preview) => owns(preview, Name) || preview.id === Labels?.[stackLabel],
  );
}

/** Drops the settings that a preview does not have. Returns any other service as it is. */
export function withPreviewSettings(view: ClusterView, spec: ServiceSpec): ServiceSpec {
  const preview = previewOf(view, spec);
  return preview ? asPreview(spec, rulesOf(preview)) : spec;
}

/** `spec` has its defaults filled in. */
export function requirePreviewRules(view: ClusterView, spec: ServiceSpec): void {
  const preview = previewOf(view, spec);
  if (preview === undefined) return requireNoPreview(view, spec);
  const isOwnScrub = preview.state === 'filling' && spec.Name === scrubNameOf(preview);
  if (preview.state !== 'open' && !isOwnScrub)
    throw refusal(`preview ${preview.name} cannot be changed now: see "enxame preview ls"`);
  const foreign = serviceRefusal(view, spec) ?? foreignObjectsOf(view, preview, spec).next().value;
  if (foreign !== undefined) throw refusal(`a preview cannot use ${foreign}`);
  if (!isOwnScrub) requireScrubFirst(view, preview, spec);
  const others = [...view.services.all()].filter(
    ({ spec: { Name } }) => owns(preview, Name) && Name !== spec.Name,
  );
  if (others.length >= servicesMax) throw refusal(`a preview can have at most ${servicesMax} services`);
}

function requireNoPreview(view: ClusterView, spec: ServiceSpec): void {
  if (isScrub(spec))
    throw refusal(
      `a service with the label ${scrubLabel.name} runs only in a preview, because it would change the real data`,
    );
  for (const { id } of previewPolicies.rows(view).all())
    if ([spec.Name, spec.Labels?.[stackLabel]].some((name) => name?.startsWith(previewStackOf(id, ''))))
      throw refusal(
        `names that begin with ${previewStackOf(id, '')} are for the previews of ${id}, and there is no such preview`,
      );
}

function* foreignObjectsOf(
  view: ClusterView,
  preview: Readonly<Preview>,
  spec: ServiceSpec,
): Generator<string, undefined> {
  const { id, name, terms } = preview;
  if (!owns(preview, spec.Name) || spec.Labels?.[stackLabel] !== id)
    yield `this service: it needs a name that begins with ${id}_, and the label ${stackLabel}=${id}`;
  const { Networks = [], ContainerSpec: { Mounts = [], Secrets = [], Configs = [] } = {} } =
    spec.TaskTemplate;
  const networks = Networks.map(({ Target = '' }) => view.networks.get(Target)!.spec);
  const used = {
    volume: [
      ...Mounts.flatMap(({ Type, Source }) => (Type === 'volume' && Source) || []),
      ...(settingsOf(spec).volumes.together ?? []),
    ],
    network: networks.map(({ Name }) => Name),
    secret: Secrets.map(
      ({ SecretID = '', SecretName }) => view.secrets.get(SecretID)?.spec.Name ?? SecretName,
    ),
    config: Configs.map(
      ({ ConfigID = '', ConfigName }) => view.configs.get(ConfigID)?.spec.Name ?? ConfigName,
    ),
    service: dependenciesOf(spec).flatMap((each) => findDependency(view, spec, each.name)?.spec.Name ?? []),
  };
  for (const [noun, names] of Object.entries(used))
    for (const each of names)
      if (!owns(preview, each))
        yield `the ${noun} ${each}, which is not its own. Its names begin with ${id}_, so they cannot be fixed or external`;
  // Require a network, because a service without one joins the ingress network, beside other stacks.
  if (networks.length === 0) yield 'a service without a network';
  for (const network of networks) {
    if (!network.Internal && !terms.allows.includes('outgoing'))
      yield `the network ${network.Name}, which is not internal`;
    const setting = networkRefusal(view, network);
    if (setting !== undefined) yield setting;
  }
  const ending = `-${name}.${terms.domain}`;
  for (const { host } of settingsOf(spec).http.sites ?? [])
    if (!host.endsWith(ending) || !/^[a-z\d-]+$/.test(host.slice(0, -ending.length)))
      yield `the host name ${host}: its host names have the form NAME${ending}`;
}

const isScrub = (spec: ServiceSpec): boolean => settingsOf(spec).preview.isScrub;
const usesData = (spec: ServiceSpec): boolean =>
  !isScrub(spec) &&
  spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Type, Source }) => Type === 'volume' && Source) === true;

/** True for a scrub that has completed. It stays as it is, because another run would write to a running database's files. */
export const isDoneScrub = (view: ClusterView, { id, spec }: Readonly<Service>): boolean =>
  isScrub(spec) && view.tasksOfService(id).some(({ status }) => status.state === 'complete');

/** Throws unless every service with data depends on the scrubs. `enxame.depends-on` then holds its tasks until they succeed. */
function requireScrubFirst(view: ClusterView, preview: Readonly<Preview>, spec: ServiceSpec): void {
  const services = [...view.services.all()].filter((each) => owns(preview, each.spec.Name));
  const scrubs = services.filter((each) => isScrub(each.spec));
  const awaits = (user: ServiceSpec, scrub: string): boolean =>
    dependenciesOf(user).some(
      ({ name, condition }) =>
        condition === 'completed' && findDependency(view, user, name)?.spec.Name === scrub,
    );
  const removal = `remove the preview with "enxame preview rm -p ${preview.project} ${preview.name}"`;
  if (isScrub(spec)) {
    if (!isJob(spec)) throw refusal(`a service with the label ${scrubLabel.name} must be a job`);
    const hasRun = scrubs.some((scrub) => scrub.spec.Name === spec.Name && isDoneScrub(view, scrub));
    const isHeld = (user: Readonly<Service>): boolean =>
      awaits(user.spec, spec.Name) &&
      !view.tasksOfService(user.id).some(({ status }) => status.state === 'running');
    if (!hasRun && services.some((each) => usesData(each.spec) && !isHeld(each)))
      throw refusal(
        `a scrub must be the first to get the data, which is in use already. To start again, ${removal}`,
      );
  }
  if (!usesData(spec)) return;
  if (scrubs.length === 0 && preview.terms.requiresScrub)
    throw refusal(
      `the services of preview ${preview.name} need a scrub before they get its data: add a job with the label ${scrubLabel.name}=true`,
    );
  const open = scrubs.find((scrub) => !isDoneScrub(view, scrub) && !awaits(spec, scrub.spec.Name));
  if (open)
    throw refusal(
      `the scrub ${open.spec.Name} must succeed before a service gets the data. Deploy it again, or ${removal}`,
    );
}
