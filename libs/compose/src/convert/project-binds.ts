/** Bind mounts of the project's own files. Those paths do not exist on the nodes, so they become sent files or volumes. */
import { firstFilesDirectory, volumePathsLabel, type Mount } from '#libs/model';
import { join, posix } from 'node:path';
import { databaseIn, projectBindsOf, type ProjectBind } from './bind-usage.js';
import { BindVolumes, type ExistingData, type VolumePlace } from './bind-volumes.js';
import { compact, type Field } from './field.js';
import {
  directoryLimits,
  isWithin,
  pathFrom,
  projectPath,
  sendFile,
  slug,
  type SentFile,
} from './project-files.js';
import type { Resources } from './resources.js';
import type { Stack } from './stack.js';

/** The result of converting one entry under `volumes`. */
export interface ConvertedMount {
  mounts: Mount[];
  files: SentFile[];
}

export class ProjectBinds {
  readonly #resources: Resources;
  readonly #services: readonly Field[];
  readonly #binds: ReadonlyMap<Field, ProjectBind>;
  readonly #volumes: BindVolumes | undefined;
  readonly #places: ReadonlyMap<ProjectBind, VolumePlace>;

  /** A hook in `services` has its service's key. Without `existing`, no bind becomes a volume. */
  constructor(services: readonly Field[], resources: Resources, existing: ExistingData | undefined) {
    const binds = services.flatMap((service) => projectBindsOf(service, resources));
    this.#resources = resources;
    this.#services = services;
    this.#binds = new Map(binds.map((bind) => [bind.field, bind]));
    const names = services.map(({ key }) => resources.serviceName(key));
    this.#volumes = existing && new BindVolumes(binds, existing, resources, names);
    this.#places = this.#volumes?.places ?? new Map();
  }

  /** Undefined if the entry is not a relative bind. */
  convert(field: Field): ConvertedMount | undefined {
    const bind = this.#binds.get(field);
    if (bind === undefined) return undefined;
    for (const key of ['bind', 'consistency']) field.get(key).skip();
    const place = this.#places.get(bind);
    const inner = bind.usage === 'image' && place === undefined ? [] : this.#volumesInside(bind);
    const mounts = inner.map((each) => this.#mount(bind, each.place, posix.join(bind.target, each.path)));
    const firstFiles = [place ?? [], inner.map((each) => each.place)]
      .flat()
      .flatMap(({ volume }) => this.#firstFiles(volume));
    if (place === undefined) return { mounts, files: [...this.#send(bind), ...firstFiles] };
    this.#refuseEmptySite(bind, place);
    this.#explain(bind, place);
    const mountPoints = inner
      .filter(({ isFile }) => !isFile)
      .map(({ path }) => posix.join(place.subpath, path));
    return { mounts: [this.#mount(bind, place, bind.target, mountPoints), ...mounts], files: firstFiles };
  }

  dataDirectories(): Stack['dataDirectories'] {
    const all = [...this.#places];
    const writers = new Map(
      all.flatMap(([bind, { volume }]) => (bind.usage === 'data' ? [[volume, bind] as const] : [])),
    );
    return [...writers].flatMap(([volume, { user }]) => {
      const [root] = all.find(([, place]) => place.volume === volume && place.subpath === '') ?? [];
      return root?.exists ? { volume, path: root.path, shown: this.#shown(root.path), user } : [];
    });
  }

  #mount(
    { isReadOnly }: ProjectBind,
    { volume, subpath }: VolumePlace,
    Target: string,
    mountPoints: string[] = [],
  ): Mount {
    const paths = [subpath, ...mountPoints].filter((path) => path !== '');
    const Labels = this.#resources.labels(
      paths.length === 0 ? {} : { [volumePathsLabel]: paths.map(encodeURIComponent).join() },
    );
    // Set `NoCopy` on read-only mounts, so that a reader that starts first does not fill the volume from its image.
    const VolumeOptions = compact({ Labels, Subpath: subpath || undefined, NoCopy: isReadOnly || undefined });
    return compact({
      Type: 'volume',
      Source: volume,
      Target,
      ReadOnly: isReadOnly || undefined,
      VolumeOptions,
    });
  }

  /**
   * Returns the parts of a bound directory that are stored in other volumes. They are mounted inside it, so that the
   * service sees the whole directory.
   */
  #volumesInside(bind: ProjectBind): { path: string; isFile: boolean; place: VolumePlace }[] {
    const own = this.#places.get(bind);
    const mounted = this.#volumes?.mountedBy(bind.service) ?? [];
    const others = [...this.#places].filter(
      ([{ path }, { volume }]) => isWithin(path, bind.path) && volume !== own?.volume,
    );
    return others.flatMap(([{ path, isFile }, place]) => {
      const target = posix.join(bind.target, pathFrom(bind.path, path));
      const mayHideData =
        own &&
        !bind.isReadOnly &&
        this.#volumes?.exists(own.volume) &&
        !this.#volumes.mountedBy(bind.service, target).includes(place.volume);
      const wouldHideData = mayHideData && mounted.includes(own.volume);
      if (mayHideData && !wouldHideData)
        bind.field.warn(
          `${target} shows the separate volume ${place.volume}, which hides any files that ${own.volume} has there`,
        );
      if (!wouldHideData && !(own && isFile && bind.isReadOnly))
        return { path: pathFrom(bind.path, path), isFile, place };
      bind.field.warn(
        `this mount does not show ${this.#shown(path)}, which an earlier deployment put in the separate volume ${place.volume}. To see it, add a mount for it`,
      );
      return [];
    });
  }

  /**
   * Returns the volume's initial files. Every service that mounts the volume gets all of them, because any of those
   * services may start first.
   */
  #firstFiles(volume: string): SentFile[] {
    return [...this.#places].flatMap(([bind, place]) => {
      if (place.volume !== volume || bind.usage !== 'edited') return [];
      return (bind.files ?? []).map((file) => {
        const target = posix.join(firstFilesDirectory, volume, place.subpath, pathFrom(bind.path, file.path));
        return sendFile({ ...file, target }, bind, this.#resources);
      });
    });
  }

  /**
   * Fails for a read-only directory that is too large to send and has an index page. A large directory usually holds
   * data, but this one is a website's code, and the web server would get an empty volume.
   */
  #refuseEmptySite({ field, path, files, isReadOnly }: ProjectBind, { volume }: VolumePlace): void {
    if (!isReadOnly || files !== undefined || this.#volumes?.exists(volume)) return;
    const { sources } = this.#resources.project;
    if (['index.php', 'index.html'].some((name) => sources.stat(join(path, name), field.at)))
      field.fail(
        `${this.#shown(path)} has more than ${directoryLimits}, so it cannot be sent to the nodes. Copy it into an image, or use a named volume if it may start empty`,
      );
  }

  #explain({ field, path, isReadOnly }: ProjectBind, { volume, subpath }: VolumePlace): void {
    const shown = this.#shown(path);
    const isCopied = [...this.#places].some(
      ([other, place]) =>
        other.usage === 'edited' && other.exists && place.volume === volume && isWithin(path, other.path),
    );
    const content = isCopied
      ? `. It is copied there once, and later changes to ${shown} are not deployed. If the program only reads it, add ":ro"`
      : `. Files in ${shown} are not copied to the volume by default`;
    field.warn(
      `${shown} is replaced by ${subpath && `${subpath} in `}the named volume ${volume}${isReadOnly ? '' : content}`,
    );
    if (!this.#resources.volumeNames().has(volume)) return;
    const namesakes = this.#services.flatMap((service) =>
      service
        .get('volumes')
        .children()
        .flatMap((mount) => {
          const source = mount.get('source').text();
          if (
            mount.get('type').text() !== 'volume' ||
            !source ||
            this.#resources.volume(source, mount).Source !== volume
          )
            return [];
          return {
            mount,
            isNew: !this.#volumes
              ?.mountedBy(this.#resources.serviceName(service.key), mount.get('target').text())
              .includes(volume),
          };
        }),
    );
    if (namesakes.every(({ isNew }) => isNew))
      namesakes[0]?.mount.fail(`${volume} already holds the data of ${shown}. Give this volume another name`);
    else
      field.warn(
        `an earlier deployment made ${shown} and the named volume ${volume} one directory. They stay one, so that no data is lost`,
      );
  }

  /** Fails if the program writes to the bind. Without a volume, each release would begin again with the project's files. */
  #refuseLostWrites(bind: ProjectBind): void {
    const { field, service, usage, isFile, isReadOnly, exists } = bind;
    if (isReadOnly || !exists) return;
    const readOnly = 'If the program writes nothing there, add ":ro"';
    if (usage === 'edited' && !isFile)
      field.fail(
        `the next release would discard what the program writes to ${this.#shown(bind.path)}. To keep that, use --binds-as-volumes. ${readOnly}`,
      );
    const owner = this.#services.find(({ key }) => this.#resources.serviceName(key) === service)!;
    const others = owner
      .get('volumes')
      .children()
      .map((each) => each.get('target').text());
    const database = databaseIn(bind, this.#resources, (target) => others.includes(target));
    if (database !== undefined)
      field.fail(
        `${this.#shown(database)} looks like a database, and the next release would discard its changes. Keep it in a named volume${isFile ? ', or use --binds-as-volumes' : ''}. ${readOnly}`,
      );
  }

  #send(bind: ProjectBind): SentFile[] {
    const { field, target, usage, files, isFile } = bind;
    const shown = this.#shown(bind.path);
    if (usage !== 'data') this.#refuseLostWrites(bind);
    if (usage === 'image') {
      field.ignore(
        files === undefined
          ? `${shown} is too large to send to the nodes. It is part of the build context, so the container uses the files in its image`
          : `${shown} contains the build context, so it is not mounted. The container uses the files in its image`,
      );
      return [];
    }
    if (files === undefined)
      return field.fail(
        `${shown} has more than ${directoryLimits}, so it cannot be sent to the nodes. Copy it into an image. If it holds data, use a named volume or --binds-as-volumes`,
      );
    if (usage === 'data') {
      const advice = `Use a named volume ("${slug(shown) || 'data'}:${target}") or --binds-as-volumes`;
      field.fail(
        `${shown} looks like a data directory, but tasks cannot write to your project directory. ${advice}. If the container only reads the directory, add ":ro"`,
      );
    }
    if (!bind.exists) {
      const isFilled = [...this.#binds.values()].some(
        (other) =>
          ['data', 'edited'].includes(other.usage) &&
          (isWithin(other.path, bind.path) || isWithin(bind.path, other.path)),
      );
      field.fail(
        `${shown} does not exist${isFilled ? '. To keep it in a volume, use --binds-as-volumes' : '. Create it, even empty, or remove the mount'}`,
      );
    }
    if (files.length === 0) field.warn(`${shown} is empty, so nothing is mounted`);
    else if (!bind.isReadOnly) {
      const sent = isFile
        ? `${shown} is sent to the nodes as a read-only file`
        : `each file in ${shown} is sent to the nodes as a read-only file, and files that the container adds are not kept`;
      field.warn(
        `${sent}. If the program writes there, use ${usage === 'read' ? '":rw" and ' : ''}--binds-as-volumes. Otherwise add ":ro"`,
      );
    }
    const inVolumes = [...this.#places.keys()].filter(({ path }) => isWithin(path, bind.path));
    return files
      .filter((file) => !inVolumes.some(({ path }) => isWithin(file.path, path)))
      .map((file) => sendFile(file, bind, this.#resources));
  }

  #shown(path: string): string {
    return projectPath(path, this.#resources);
  }
}
