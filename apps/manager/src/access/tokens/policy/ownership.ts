/**
 * Decides which volumes and images a token may use. They live on the nodes, so only their names show who owns them:
 * `shop_data` and `registry.example.com/shop_web` belong to the stack `shop`. Pure.
 */
import { parseReference } from '#libs/images/reference';
import {
  bridgeNetwork,
  hostNetwork,
  imageBaseName,
  imageRefusal,
  keptCopySuffix,
  stackOfName,
  type ClusterView,
  type ServiceSpec,
  type StackScope,
} from '#libs/model';
import { pastSpecs } from '#libs/orchestrator';
import { describeStacks, forbidden, inScope, stackLabel, type Access } from '../../../api/routing/index.js';
import type { RouteScope } from '../../../traffic/gateway/route-policy.js';
import { tokenTable } from '../token-table.js';
import { templateRefusal } from './spec-allowlist.js';
import { previews } from '../../../releases/previews/preview-tables.js';

/** Placeholders that expand to text which the token's holder cannot choose. */
const fixedPlaceholders = /\{\{\s*\.(Task\.(Slot|ID)|Node\.(ID|Hostname)|Service\.ID)\s*\}\}/g;

export class Ownership {
  /** Undefined if the token is not limited to stacks. */
  readonly scope: StackScope | undefined;
  readonly #view: ClusterView;
  readonly #access: Access;

  constructor(view: ClusterView, access: Access) {
    this.#view = view;
    this.#access = access;
    this.scope = access.stacks && {
      own: access.stacks,
      known: [...new Set([...access.stacks, ...stacksIn(view)])],
    };
  }

  /** A new object's name must start with its stack's, or the token could take a name that another stack will need. */
  requireOwnName(noun: string, name: string): void {
    if (this.scope === undefined) return;
    const owner = stackOfName(name, this.scope);
    if (owner !== undefined && this.scope.own.includes(owner)) return;
    const prefixes = this.scope.own.map((stack) => `"${stack}_"`).join(' or ');
    throw this.#outside(
      `${noun} ${name} ${owner ? `belongs to stack ${owner}` : `does not start with ${prefixes}`}`,
    );
  }

  routeScope(): RouteScope | undefined {
    const { scope } = this;
    if (scope === undefined) return undefined;
    const owns = (service: { spec: ServiceSpec } | undefined) =>
      service && inScope(this.#access, service.spec);
    return {
      hasService: (id) => owns(this.#view.services.get(id)) ?? false,
      hasServiceName: (name) =>
        owns(this.#view.serviceByName(name)) ?? scope.own.includes(stackOfName(name, scope) ?? ''),
    };
  }

  requireVolumeUse(source: string, serviceName: string): void {
    const pattern = volumePattern(source, serviceName);
    if (pattern.includes('{{')) {
      const allowed = '.Service.Name, .Service.ID, .Task.Slot, .Task.ID, .Node.ID and .Node.Hostname';
      throw forbidden(
        this.#access,
        `may not use the volume name ${source}: the only allowed placeholders are ${allowed}`,
      );
    }
    this.requireOwnName('volume', pattern);
    const names = withOriginals(pattern);
    this.#requireUnshared(`use the volume ${source}`, (spec) =>
      (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).some(
        ({ Type, Source }) =>
          Type === 'volume' &&
          Source &&
          names.some((name) => mayBeSame(name, volumePattern(Source, spec.Name))),
      ),
    );
  }

  requireImageUse(image: string): void {
    const refusal = this.scope && imageRefusal(image, this.scope);
    if (refusal !== undefined) throw this.#outside(refusal);
  }

  /**
   * Checks the right to build or push an image. Nodes fetch a service's image from each other, so whoever can write to
   * its name controls what runs.
   */
  requireOwnImage(image: string): void {
    this.requireOwnName('image', imageBaseName(image));
    const repository = repositoryOf(image);
    this.#requireUnshared(`build or push the image ${image}`, (spec) =>
      imagesOf(spec).map(repositoryOf).includes(repository),
    );
  }

  /**
   * Throws if the object is used by a service that the token could not have deployed, either in its current spec or in
   * any spec that it could be rolled back to.
   */
  #requireUnshared(action: string, uses: (spec: ServiceSpec) => boolean): void {
    for (const service of this.#view.services.all()) {
      const past = pastSpecs.where(this.#view, 'service', service.id).map(({ spec }) => spec);
      const specs = [service.spec, service.previousSpec ?? [], past].flat().filter(uses);
      if (specs.length === 0) continue;
      if (!inScope(this.#access, service.spec))
        throw forbidden(this.#access, `may not ${action}: a service outside the token's stacks uses it`);
      const refusal = specs
        .map((spec) => templateRefusal(this.#view, withoutRemovedNetworks(this.#view, spec)))
        .find(Boolean);
      if (refusal !== undefined)
        throw forbidden(
          this.#access,
          `may not ${action}: service ${service.spec.Name} uses it and has a setting that needs the admin role: ${refusal}`,
        );
    }
  }

  #outside(reason: string): Error {
    return forbidden(this.#access, `is limited to ${describeStacks(this.#access)}, and ${reason}`);
  }
}

/** An earlier spec may name a network that has been removed since, and so gives no access. */
function withoutRemovedNetworks(
  view: ClusterView,
  { TaskTemplate }: ServiceSpec,
): ServiceSpec['TaskTemplate'] {
  const Networks = TaskTemplate.Networks?.filter(
    ({ Target = '' }) => Target === hostNetwork || Target === bridgeNetwork || view.networks.get(Target),
  );
  return { ...TaskTemplate, ...(Networks && { Networks }) };
}

export function imagesOf({ TaskTemplate: { ContainerSpec: container } }: ServiceSpec): string[] {
  const mounted = (container?.Mounts ?? []).filter(({ Type }) => Type === 'image');
  return [container?.Image, ...mounted.map(({ Source }) => Source)].flatMap((image) => image || []);
}

/** The volume's name with `*` for the parts that differ between tasks. */
function volumePattern(source: string, serviceName: string): string {
  return source.replace(/\{\{\s*\.Service\.Name\s*\}\}/g, () => serviceName).replace(fixedPlaceholders, '*');
}

const keptCopyEnd = new RegExp(`${keptCopySuffix('[\\d*]+')}$`);

/** Returns the name, and those of the volumes that it is a kept copy of. A copy is as protected as they are. */
function withOriginals(pattern: string): string[] {
  const original = pattern.replace(keptCopyEnd, '');
  return original === pattern ? [pattern] : [pattern, ...withOriginals(original)];
}

/** May return false positives: if a name has a placeholder, only the text before it is compared. */
function mayBeSame(a: string, b: string): boolean {
  const [startOfA = '', startOfB = ''] = [a, b].map((pattern) => pattern.split(/\*|\{\{/)[0]);
  return a === b || (startOfA !== a && b.startsWith(startOfA)) || (startOfB !== b && a.startsWith(startOfB));
}

function repositoryOf(image: string): string {
  try {
    const { domain, path } = parseReference(image);
    return `${domain}/${path}`;
  } catch {
    // An invalid name is reported by the code that uses it.
    return image;
  }
}

/** Stacks that have a service or a token, previews, and the projects and sources of previews. */
function stacksIn(view: ClusterView): string[] {
  return [
    ...[...view.services.all()].flatMap(({ spec }) => spec.Labels?.[stackLabel] ?? []),
    ...[...tokenTable.rows(view).all()].flatMap(({ stacks = [] }) => stacks),
    ...Array.from(previews.rows(view).all(), ({ id, project, terms }) => [
      id,
      project,
      terms.dataFrom ?? project,
    ]).flat(),
  ];
}
