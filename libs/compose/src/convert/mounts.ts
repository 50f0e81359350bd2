/** A service's `volumes`, `secrets` and `configs`. */
import type { ConfigReference, ContainerSpec, FileTarget, Mount } from '#libs/model';
import { posix } from 'node:path';
import { byText, compact, parseBytes, unlessEmpty, type Field } from './field.js';
import { convertProjectBind, isWithin, type BindContext } from './project-binds.js';

export function filesOf(
  service: Field,
  context: BindContext,
): Pick<ContainerSpec, 'Mounts' | 'Secrets' | 'Configs'> {
  const { resources } = context;
  const declared = service.get('volumes').children();
  const converted = declared.map((field) => mountOf(field, context));
  const targets = declared.map((field) => posix.join(field.get('target').required(), '/'));
  // As with real mounts, one that lies inside a shipped directory hides that part of it.
  const shipped = converted.flatMap((each, index) => {
    if (!Array.isArray(each)) return [];
    const own = targets[index] as string;
    const inner = targets.filter((target) => target !== own && target.startsWith(own));
    return each.filter(({ File }) => !inner.some((target) => `${File?.Name}/`.startsWith(target)));
  });
  const references = (kind: 'secret' | 'config'): { File: FileTarget; name: string }[] =>
    service
      .get(`${kind}s`)
      .children()
      .map((field) => ({
        File: fileTargetOf(field),
        name: resources.payload(kind, field.get('source').required(), field),
      }));
  const configs = references('config').map(({ File, name }): ConfigReference => ({ File, ConfigName: name }));
  return {
    Mounts: [
      ...converted.flatMap((each) => (Array.isArray(each) ? [] : [each])),
      ...service.get('tmpfs').children().map(tmpfsOf),
    ],
    Secrets: references('secret')
      .map(({ File, name }) => ({ File, SecretName: name }))
      .sort(byText(({ SecretName }) => SecretName)),
    Configs: [...configs, ...shipped].sort(byText(({ ConfigName }) => ConfigName)),
  };
}

function fileTargetOf(field: Field): FileTarget {
  return {
    Name: field.get('target').text() ?? field.get('source').required(),
    UID: String(field.get('uid').integer() ?? 0),
    GID: String(field.get('gid').integer() ?? 0),
    Mode: field.get('mode').fileMode() ?? 0o444,
  };
}

/** A bind of the project's files becomes configs instead of a mount. */
function mountOf(field: Field, context: BindContext): Mount | ConfigReference[] {
  const source = field.get('source');
  const common = compact({
    Type: field.get('type').oneOf('bind', 'volume', 'tmpfs', 'image') ?? field.fail('"type" is required'),
    Target: field.get('target').required(),
    ReadOnly: field.get('read_only').flag() || undefined,
    Consistency: field.get('consistency').text(),
  });
  switch (common.Type) {
    case 'bind':
      return bindOf(field, common, context);
    case 'volume': {
      if (source.text() === undefined) return common;
      const { Source, VolumeOptions: declared } = context.resources.volume(source.required(), field);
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

function bindOf(field: Field, common: Mount, context: BindContext): Mount | ConfigReference[] {
  const { resources } = context;
  const { environment, directory } = resources.project;
  const [source, options] = [field.get('source'), field.get('bind')];
  const written = source.required();
  if (!/^[/~]/.test(written)) {
    options.skip();
    const bind = {
      field,
      source: source.path(),
      target: common.Target,
      isReadOnly: common.ReadOnly === true,
    };
    const outcome = convertProjectBind(bind, context);
    if ('configs' in outcome) return outcome.configs;
    return {
      Type: 'volume',
      Source: outcome.volume,
      Target: common.Target,
      VolumeOptions: { Labels: resources.labels() },
    };
  }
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

/** `/run:size=64m,mode=755` */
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
