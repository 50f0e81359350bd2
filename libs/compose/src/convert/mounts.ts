/** A service's `volumes`, `secrets` and `configs`. */
import { parseBytes, type ContainerSpec, type FileTarget, type Mount } from '#libs/model';
import { posix } from 'node:path';
import { byText, compact, unlessEmpty, type Field } from './field.js';
import type { ConvertedMount, ProjectBinds } from './project-binds.js';
import { isWithin, type SentFile } from './project-files.js';
import type { Resources } from './resources.js';
import type { PayloadKind } from './stack.js';

export interface MountContext {
  resources: Resources;
  binds: ProjectBinds;
}

export function filesOf(
  service: Field,
  { resources, binds }: MountContext,
): Pick<ContainerSpec, 'Mounts' | 'Secrets' | 'Configs'> {
  if (service.get('volumes_from').children().length > 0)
    service
      .get('volumes_from')
      .fail('not supported, and the service would start without that data. List the volumes under "volumes"');
  const declared = service.get('volumes').children();
  const targets = declared.map((field) => posix.join(field.get('target').required(), '/'));
  const converted = declared.map((field, index): ConvertedMount => {
    const { mounts, files } = binds.convert(field) ?? { mounts: [mountOf(field, resources)], files: [] };
    // As with real mounts, a mount inside a bound directory hides that part of the directory.
    const own = targets[index] as string;
    const inner = targets.filter((target) => target !== own && target.startsWith(own));
    const isVisible = (path = ''): boolean => !inner.some((target) => `${path}/`.startsWith(target));
    return {
      mounts: uniqueBy(mounts, ({ Target }) => Target).filter(({ Target }) => isVisible(Target)),
      files: files.filter(({ File }) => isVisible(File.Name)),
    };
  });
  const sent = uniqueBy(
    converted.flatMap(({ files }) => files),
    ({ File }) => File.Name,
  );
  const references = (kind: PayloadKind): SentFile[] =>
    service
      .get(`${kind}s`)
      .children()
      .map((field) => ({
        kind,
        File: fileTargetOf(field),
        name: resources.payload(kind, field.get('source').required(), field),
      }))
      .concat(sent.filter((file) => file.kind === kind))
      .sort(byText(({ name }) => name));
  return {
    Mounts: [...converted.flatMap(({ mounts }) => mounts), ...service.get('tmpfs').children().map(tmpfsOf)],
    Configs: references('config').map(({ File, name }) => ({ File, ConfigName: name })),
    Secrets: references('secret').map(({ File, name }) => ({ File, SecretName: name })),
  };
}

function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => string | undefined): T[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()];
}

function fileTargetOf(field: Field): FileTarget {
  return {
    Name: field.get('target').text() ?? field.get('source').required(),
    UID: String(field.get('uid').integer() ?? 0),
    GID: String(field.get('gid').integer() ?? 0),
    Mode: field.get('mode').fileMode() ?? 0o444,
  };
}

function mountOf(field: Field, resources: Resources): Mount {
  const source = field.get('source');
  // Nodes set no SELinux labels, so `:z` and `:Z` have nothing to do.
  field.get('bind').get('selinux').skip();
  const common = compact({
    Type: field.get('type').oneOf('bind', 'volume', 'tmpfs', 'image') ?? field.fail('"type" is required'),
    Target: field.get('target').required(),
    ReadOnly: field.get('read_only').flag() || undefined,
    Consistency: field.get('consistency').text(),
  });
  switch (common.Type) {
    case 'bind':
      return bindOf(field, common, resources);
    case 'volume': {
      if (source.text() === undefined) return common;
      const { Source, VolumeOptions: declared } = resources.volume(source.required(), field);
      const options = field.get('volume');
      const VolumeOptions = compact({
        ...declared,
        Labels: unlessEmpty({ ...options.get('labels').mapping(), ...declared?.Labels }),
        NoCopy: options.get('nocopy').flag() || undefined,
        Subpath: options.get('subpath').text(),
      });
      return { ...common, Source, VolumeOptions };
    }
    case 'tmpfs': {
      const options = field.get('tmpfs');
      const TmpfsOptions = compact({
        SizeBytes: options.get('size').bytes() || undefined,
        Mode: options.get('mode').fileMode(),
      });
      return options.isSet ? { ...common, TmpfsOptions } : common;
    }
    case 'image': {
      const ImageOptions = unlessEmpty({ Subpath: field.get('image').get('subpath').text() });
      return compact({ ...common, Source: source.required(), ImageOptions });
    }
  }
}

function bindOf(field: Field, common: Mount, resources: Resources): Mount {
  const { environment, directory } = resources.project;
  const [source, options] = [field.get('source'), field.get('bind')];
  const written = source.required();
  const Source = written.startsWith('~')
    ? posix.join(environment.get('HOME') ?? '/root', written.slice(1))
    : written;
  if (Source !== written || (isWithin(Source, directory) && directory !== '/'))
    field.warn(
      `${Source} must exist on the node that runs the task. To send files from your project to the node, use a relative path`,
    );
  const recursive = options.get('recursive').oneOf('enabled', 'disabled', 'writable', 'readonly');
  const BindOptions = unlessEmpty({
    Propagation: options.get('propagation').text(),
    CreateMountpoint: options.get('create_host_path').flag() || undefined,
    NonRecursive: recursive === 'disabled' || undefined,
    ReadOnlyNonRecursive: recursive === 'writable' || undefined,
    ReadOnlyForceRecursive: recursive === 'readonly' || undefined,
  });
  return compact({ ...common, Source, BindOptions });
}

/** Parses a tmpfs entry such as `/run:size=64m,mode=755`. */
function tmpfsOf(field: Field): Mount {
  const [Target = '', written = ''] = field.required().split(':');
  const mount: Mount = { Type: 'tmpfs', Target };
  const options: NonNullable<Mount['TmpfsOptions']> = {};
  for (const option of written.split(',')) {
    const [name = '', value = ''] = option.split('=');
    if (name === 'ro') mount.ReadOnly = true;
    else if (name === 'size')
      options.SizeBytes = parseBytes(value) ?? field.fail(`invalid size in ${option}`);
    else if (name === 'mode' && /^[0-7]{1,5}$/.test(value)) options.Mode = Number.parseInt(value, 8);
    else if (!['', 'rw', 'nosuid', 'nodev'].includes(name)) (options.Options ??= []).push(option.split('='));
  }
  return compact({ ...mount, TmpfsOptions: unlessEmpty(options) });
}
