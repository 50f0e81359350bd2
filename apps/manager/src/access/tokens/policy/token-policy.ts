/** What a token below `admin` may write. Pure. */
import {
  declaredLabels,
  isEnxameError,
  ownerStackOf,
  plainVolumeLabel,
  serviceLabels,
  settingsOf,
  shownServiceSpec,
  stackLabel,
  stackOfName,
  tokenStackLabel,
  type ClusterView,
  type Mount,
  type NetworkSpec,
  type ServiceSpec,
} from '#libs/model';
import { dependenciesOf, findDependency } from '#libs/orchestrator';
import { placementRules } from '#libs/scheduler';
import { isDeepStrictEqual } from 'node:util';
import {
  forbidden,
  hasRole,
  requireInScope,
  shownTo,
  type Access,
  type Named,
  type WritePolicy,
} from '../../../api/routing/index.js';
import { certificateSecretsOf } from '../../../traffic/certificates/own-certificate.js';
import { essence, scaledLike } from '../../../objects/services/admission/scaled-spec.js';
import { routeRefusal, withLimitedMiddlewares } from '../../../traffic/gateway/route-policy.js';
import type { Token } from '../token-table.js';
import { takenGatewayPort } from './gateway-ports.js';
import { imagesOf, Ownership } from './ownership.js';
import { networkRefusal, serviceRefusal } from './spec-allowlist.js';
import { entersIngress } from './ingress-access.js';
import { withOpenPreviews } from '../../../releases/previews/preview-tables.js';

/**
 * For one request. With `view`, the token also reaches its previews. Those are looked up at each use, because a request
 * may still be open when a preview gets data that is not scrubbed yet.
 */
export function accessOfToken(
  { id, name, role, stacks }: Pick<Token, 'id' | 'name' | 'role' | 'stacks'>,
  view?: () => ClusterView,
): Access {
  const access = {
    token: { id, name },
    role,
    get stacks() {
      return stacks && view ? withOpenPreviews(view(), stacks) : stacks;
    },
    audit: {},
  };
  return role === 'admin' ? access : Object.assign(access, { policy: new TokenPolicy(access) });
}

class TokenPolicy implements WritePolicy {
  readonly #access: Access;

  constructor(access: Access) {
    this.#access = access;
  }

  admitCreate(view: ClusterView, sent: ServiceSpec): ServiceSpec {
    const { scope } = new Ownership(view, this.#access);
    const spec = withOwner(sent, scope && stackOfName(sent.Name, scope));
    this.checkNew(view, 'service', spec);
    this.#checkService(view, spec);
    return this.#limited(withPlainVolumes(spec));
  }

  admitUpdate(view: ClusterView, sent: ServiceSpec, before: ServiceSpec): ServiceSpec {
    const spec = withOwner(sent, before.Labels?.[tokenStackLabel]);
    // `scaled` is built from the stored spec, so it is safe to store whatever was sent, even for a service that only an
    // admin could create.
    const scaled = scaledLike(before, spec);
    const [wanted, permitted] = [shownServiceSpec(spec), shownServiceSpec(scaled)];
    // An operator cannot see the hidden values, so the response must not reveal whether a guess was right.
    const onlyScales = isDeepStrictEqual(essence(wanted), essence(shownTo(this.#access, permitted)));
    if (!hasRole(this.#access, 'deployer')) {
      if (onlyScales) return scaled;
      throw forbidden(
        this.#access,
        'may only scale, restart and roll back services: other updates need the deployer role',
      );
    }
    if (isDeepStrictEqual(wanted, permitted)) return scaled;
    try {
      this.#checkService(view, spec);
    } catch (refusal) {
      if (!onlyScales) throw refusal;
      delete this.#access.audit.refusal;
      return scaled;
    }
    return this.#limited(withPlainVolumes(spec), before);
  }

  admitRestore(view: ClusterView, earlier: ServiceSpec, current: ServiceSpec): ServiceSpec {
    const spec = withOwner(earlier, current.Labels?.[tokenStackLabel]);
    this.#checkService(view, spec);
    // If the rollback brings back a volume, treat it like a newly added one: an admin may have removed the mount to
    // revoke access.
    const mounted = namedVolumes(current).map(({ Source }) => Source);
    const isMounted = namedVolumes(spec).every(({ Source }) => mounted.includes(Source));
    return this.#limited(isMounted ? spec : withPlainVolumes(spec), current);
  }

  storedWarnings(view: ClusterView, stored: ServiceSpec): string[] {
    // An operator cannot deploy anyway, and the reason could reveal values that are hidden from that role.
    if (!hasRole(this.#access, 'deployer')) return [];
    // The request succeeds, so its own audit entry must not record a refusal.
    const trial: Access = { ...this.#access, audit: {} };
    try {
      new TokenPolicy(trial).#checkService(view, stored, { asNew: true });
      return [];
    } catch (error) {
      if (!isEnxameError(error)) throw error;
      const reason = trial.audit.refusal === undefined ? error.message : `it ${trial.audit.refusal}`;
      return [`the service keeps its settings, but this token could not create it again: ${reason}`];
    }
  }

  #limited(spec: ServiceSpec, before?: ServiceSpec): ServiceSpec {
    return this.#access.stacks ? withLimitedMiddlewares(spec, before) : spec;
  }

  /** With `asNew`, makes no exceptions for settings that the stored service already has. */
  #checkService(view: ClusterView, spec: ServiceSpec, { asNew = false } = {}): void {
    const access = this.#access;
    requireInScope(access, 'service', spec);
    this.#refuse(serviceRefusal(view, spec));
    const stored = asNew ? undefined : view.serviceByName(spec.Name)?.spec;
    const reserved = declaredLabels.find(
      ({ role, textIn }) => role === 'admin' && textIn(spec) !== textIn(stored ?? {}),
    );
    this.#refuse(reserved && `the label ${reserved.name}`);
    const port = access.stacks && takenGatewayPort(spec, stored);
    if (port !== undefined)
      throw forbidden(
        access,
        `may not publish port ${port}, where the gateway serves the sites of all stacks. Route a host name with the label ${serviceLabels.http.sites.name}, or ask an admin to publish the port`,
      );
    const { Networks = [], ContainerSpec: container } = spec.TaskTemplate;
    const labelSecrets = certificateSecretsOf(spec).concat(settingsOf(spec).http.auth ?? []);
    const used = [
      ...Networks.map(({ Target = '' }) => ['network', view.networks.get(Target)] as const),
      ...(container?.Secrets ?? []).map(
        ({ SecretID = '' }) => ['secret', view.secrets.get(SecretID)] as const,
      ),
      ...labelSecrets.map((name) => ['secret', view.secretByName(name)] as const),
      ...(container?.Configs ?? []).map(
        ({ ConfigID = '' }) => ['config', view.configs.get(ConfigID)] as const,
      ),
      ...dependenciesOf(spec).map(({ name }) => ['service', findDependency(view, spec, name)] as const),
    ];
    // References to missing objects are rejected by the service's own validation.
    for (const [noun, object] of used) if (object !== undefined) requireInScope(access, noun, object.spec);
    const { near, apart } = placementRules(view, spec);
    for (const { service } of [...near, ...apart])
      if (service) requireInScope(access, 'service', service.spec);
    const ownership = new Ownership(view, access);
    // A secret that a label names may be created later, so only its name can show who owns it.
    for (const name of labelSecrets) ownership.requireOwnName('secret', name);
    for (const { Source } of namedVolumes(spec)) ownership.requireVolumeUse(Source ?? '', spec.Name);
    for (const name of settingsOf(spec).volumes.together ?? []) ownership.requireOwnName('volume', name);
    for (const image of imagesOf(spec)) {
      if (image.includes('{{'))
        throw forbidden(access, `may not use a placeholder in the image name ${image}`);
      ownership.requireImageUse(image);
    }
    const refusal = routeRefusal(view, spec, ownership.routeScope());
    if (refusal !== undefined) throw forbidden(access, `may not ${refusal}`);
    if (access.stacks && entersIngress(spec, stored))
      throw forbidden(
        access,
        `may not run a service without a network, because it would reach other stacks' services. Attach it to a network of its stack, such as one from "docker network create -d overlay --label ${stackLabel}=${ownerStackOf(spec.Labels)} ${ownerStackOf(spec.Labels)}_default"`,
      );
  }

  checkNetwork(view: ClusterView, spec: NetworkSpec): void {
    this.#refuse(networkRefusal(view, spec));
  }

  checkNew(view: ClusterView, noun: string, spec: Named): void {
    new Ownership(view, this.#access).requireOwnName(noun, spec.Name);
    requireInScope(this.#access, noun, spec);
  }

  #refuse(refusal: string | undefined): void {
    if (refusal !== undefined)
      throw forbidden(this.#access, `may not use ${refusal}: this setting needs the admin role`);
  }
}

/** Labels the service with its owner's stack, unless its labels already name one. */
function withOwner(spec: ServiceSpec, stack: string | undefined): ServiceSpec {
  if (stack === undefined || ownerStackOf(spec.Labels) !== undefined) return spec;
  return { ...spec, Labels: { ...spec.Labels, [tokenStackLabel]: stack } };
}

function namedVolumes(spec: ServiceSpec): Mount[] {
  return (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    ({ Type, Source }) => Type === 'volume' && Source,
  );
}

/**
 * Labels the named volumes as plain. Only a node knows whether it already has a volume of that name with driver
 * options, and the label makes it reject such a volume.
 */
function withPlainVolumes(spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  const named = namedVolumes(spec);
  if (container === undefined || named.length === 0) return spec;
  const Mounts = container.Mounts?.map((mount) => {
    const Labels = { ...mount.VolumeOptions?.Labels, [plainVolumeLabel]: 'true' };
    return named.includes(mount) ? { ...mount, VolumeOptions: { ...mount.VolumeOptions, Labels } } : mount;
  });
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: { ...container, Mounts } } };
}
