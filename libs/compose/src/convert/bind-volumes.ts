/**
 * Chooses the volumes for `--binds-as-volumes`. A path belongs to the volume of the outermost bound directory that
 * contains it. But data never moves: a path whose volume already exists stays in that volume, even if binds have been
 * added or removed since.
 */
import type { ServiceSpec } from '#libs/model';
import { basename, dirname } from 'node:path';
import { bringsOwnFiles, contentOf, type ProjectBind } from './bind-usage.js';
import { isWithin, pathFrom, projectPath, slug } from './project-files.js';
import { shortHash, type Resources } from './resources.js';

/** The volumes and services of earlier deployments. */
export interface ExistingData {
  volumes: readonly string[];
  services: readonly ServiceSpec[];
}

export interface VolumePlace {
  volume: string;
  /** Empty for the whole volume. */
  subpath: string;
}

export class BindVolumes {
  /** Has no entry for binds that stay out of volumes. */
  readonly places = new Map<ProjectBind, VolumePlace>();
  readonly #resources: Resources;
  readonly #services: ReadonlyMap<string, ServiceSpec>;
  readonly #departed: readonly ServiceSpec[];
  readonly #existing: ReadonlySet<string>;
  readonly #declared: ReadonlySet<string>;
  readonly #members: readonly ProjectBind[];

  constructor(
    binds: readonly ProjectBind[],
    existing: ExistingData,
    resources: Resources,
    serviceNames: readonly string[],
  ) {
    this.#departed = existing.services.filter(({ Name }) => !serviceNames.includes(Name));
    this.#resources = resources;
    this.#services = new Map(existing.services.map((spec) => [spec.Name, spec]));
    this.#existing = new Set([
      ...existing.volumes,
      ...existing.services.flatMap(({ Name }) => this.mountedBy(Name)),
    ]);
    this.#declared = resources.volumeNames();
    const written = binds.filter(
      (bind) =>
        bind.usage === 'data' ||
        bind.usage === 'edited' ||
        (!bind.isReadOnly && this.#namesFor(bind.path).some((name) => this.#isMounted(bind, name))),
    );
    this.#members = binds.filter((bind) => written.includes(bind) || showsWrittenFiles(bind, written));
    for (const bind of this.#members) this.places.set(bind, this.#placeOf(bind));
  }

  exists(volume: string): boolean {
    return this.#existing.has(volume);
  }

  /**
   * Returns the volumes that a deployed service mounts now. For a new service, returns those of the services that have
   * left the project, because one of them may have been renamed.
   */
  mountedBy(service: string, target?: string): string[] {
    const specs = [this.#services.get(service) ?? this.#departed].flat();
    const mounts = specs.flatMap(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Mounts ?? []);
    return mounts.flatMap(({ Type, Source, Target }) =>
      Type === 'volume' && Source && (target ?? Target) === Target ? Source : [],
    );
  }

  #placeOf(bind: ProjectBind): VolumePlace {
    const place = (root: string, volume: string): VolumePlace => ({
      volume,
      subpath: pathFrom(root, bind.path) || (bind.isFile ? basename(root) : ''),
    });
    const { directory } = this.#resources.project;
    let outermost = bind.path;
    for (let path = bind.path; path !== dirname(path); path = dirname(path)) {
      if (this.#members.some((other) => other.path === path)) outermost = path;
      else if (isWithin(directory, path)) continue;
      const volume = this.#nameOf(path);
      if (this.#existing.has(volume)) return place(path, volume);
    }
    return place(outermost, this.#nameOf(outermost));
  }

  /** Returns the path's volume name. It ends in a hash if a named volume or another path would have the same name. */
  #nameOf(path: string): string {
    const [plain, unique] = this.#namesFor(path);
    if (this.#existing.has(unique)) return unique;
    if (this.#members.some((bind) => isWithin(bind.path, path) && this.#isMounted(bind, plain))) return plain;
    const isContested = this.#members.some(
      (other) =>
        other.path !== path &&
        this.#namesFor(other.path)[0] === plain &&
        !this.#existing.has(this.#namesFor(other.path)[1]),
    );
    return isContested || this.#declared.has(plain) ? unique : plain;
  }

  #namesFor(path: string): [plain: string, unique: string] {
    const shown = projectPath(path, this.#resources);
    const plain = this.#resources.scoped(slug(shown) || 'data');
    return [plain, `${plain}-${shortHash(shown)}`];
  }

  #isMounted({ service, target }: ProjectBind, volume: string): boolean {
    return this.mountedBy(service, target).includes(volume);
  }
}

/**
 * Whether the bind exposes files that another bind writes: the same path, a part of it, or a directory that contains
 * nothing else. A part of a data directory does not count if it brings the user's own files.
 */
function showsWrittenFiles(bind: ProjectBind, written: readonly ProjectBind[]): boolean {
  const around = written.filter(({ path }) => isWithin(bind.path, path));
  if (around.length > 0)
    return (
      around.some(({ path, usage }) => path === bind.path || usage === 'edited') || !bringsOwnFiles(bind)
    );
  const inside = written.filter(({ path }) => isWithin(path, bind.path));
  return (
    bind.usage === 'read' &&
    inside.length > 0 &&
    contentOf(bind).every((file) => inside.some(({ path }) => isWithin(file.path, path)))
  );
}
