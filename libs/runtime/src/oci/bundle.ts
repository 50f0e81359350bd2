/**
 * Translates a bundle's `config.json` (OCI runtime specification 1.0 to 1.3) into a launch plan. Pure. Anything that a
 * plan cannot express is rejected with the name of its field. The exceptions are a few mount options, and devices when
 * /dev is a bind mount, which are ignored.
 */
import { isAbsolute, join } from 'node:path';
import { planCgroupOperations, type CgroupPlan } from '../cgroup/cgroup-plan.js';
import type { CgroupLayout } from '../cgroup/detect.js';
import {
  hookStages,
  type Device,
  type ExecPlan,
  type Hook,
  type LaunchOperation,
  type LaunchPlan,
} from '../launcher/launch-plan.js';
import { defaultDevices, defaultSymlinks } from '../sandbox/default-sandbox.js';
import { planBundleMounts, planMountedPropagations } from './bundle-mounts.js';
import {
  enteredBundleNamespaces,
  planBundleNamespaces,
  readNamespaces,
  type NamespaceSet,
} from './bundle-namespaces.js';
import { planBundleProcess, planStdio, type ProcessContext } from './bundle-process.js';
import { isEmpty, planBundleCgroup, type ParentCpuset } from './bundle-resources.js';
import { Field } from './field.js';

export interface BundleContext {
  id: string;
  /** Absolute. */
  bundle: string;
  noPivot: boolean;
  noNewKeyring: boolean;
  layout: CgroupLayout;
  cpuset: ParentCpuset;
  node: ProcessContext['node'];
  homeOf: ProcessContext['homeOf'];
}

export function planBundle(config: unknown, context: BundleContext): LaunchPlan {
  const root = new Field(config, '');
  const ociVersion = readVersion(root);
  const linux = root.at('linux');
  checkLinux(linux);
  const namespaces = readNamespaces(linux);
  const cgroup = planBundleCgroup({ ...context, linux });
  const process = root.at('process');
  if (process.isAbsent) throw process.invalid('is required');
  return {
    id: context.id,
    shim: { socketPath: '', exitPath: '', held: false },
    operations: [
      { kind: 'oci-state', ociVersion, bundle: context.bundle, annotations: readAnnotations(root) },
      ...planHooks(root.at('hooks')),
      ...planCgroupOperations(cgroup),
      ...planBundleNamespaces(namespaces, linux),
      planStdio(process),
      ...planRoot(root, namespaces, cgroup, context),
      ...planNames(root, namespaces),
      ...planSysctls(linux.at('sysctl'), namespaces),
      ...(namespaces.get('network') === '' ? [{ kind: 'loopback' } as const] : []),
      ...planBundleProcess(process, {
        ...context,
        seccomp: linux.at('seccomp'),
        createWorkdir: true,
      }),
    ],
  };
}

/** `process` comes from `exec --process`, or is the container's own with the command line's changes. */
export function planBundleExec(config: unknown, process: Field, context: BundleContext): ExecPlan {
  const linux = new Field(config, '').at('linux');
  const cgroup = planBundleCgroup({ ...context, linux });
  return {
    killOnDisconnect: false,
    operations: [
      ...cgroup.joins.map((entry) => ({ kind: 'cgroup-join', ...entry }) as const),
      ...enteredBundleNamespaces(readNamespaces(linux)),
      planStdio(process),
      ...planBundleProcess(process, {
        ...context,
        seccomp: linux.at('seccomp'),
        createWorkdir: false,
      }),
    ],
  };
}

function readVersion(root: Field): string {
  const field = root.at('ociVersion');
  const version = field.text();
  if (!/^1\.\d+\.\d+([-+].*)?$/.test(version))
    throw field.invalid(`must be a version of the form 1.x.y, not "${version}"`);
  return version;
}

function readAnnotations(root: Field): string {
  const entries = root
    .at('annotations')
    .entries()
    .map(([name, value]) => {
      if (name === '') throw root.at('annotations').invalid('an annotation name must not be empty');
      return [name, value.text()] as const;
    });
  return JSON.stringify(Object.fromEntries(entries));
}

/** Rejects the `linux` fields that a plan cannot express. */
function checkLinux(linux: Field): void {
  linux.at('mountLabel').refuseIfAny((value) => value === '');
  for (const name of ['intelRdt', 'personality', 'netDevices', 'memoryPolicy'])
    linux.at(name).refuseIfAny(isEmpty);
}

function planHooks(hooks: Field): Hook[] {
  return (Object.keys(hookStages) as (keyof typeof hookStages)[]).flatMap((stage) =>
    hooks
      .at(stage)
      .list()
      .map((hook): Hook => {
        const path = hook.at('path').absolutePath();
        const timeoutSeconds = hook.at('timeout').numberIfAny();
        if (timeoutSeconds !== undefined && timeoutSeconds <= 0)
          throw hook.at('timeout').invalid('must be greater than 0');
        const args = hook.at('args').texts();
        return {
          kind: 'hook',
          stage,
          path,
          args: args.length === 0 ? [path] : args,
          environment: hook.at('env').texts(),
          timeoutSeconds: timeoutSeconds ?? 0,
        };
      }),
  );
}

const rootPropagations = [
  'private',
  'rprivate',
  'slave',
  'rslave',
  'shared',
  'rshared',
  'unbindable',
  'runbindable',
] as const;

export function rootPathOf(config: unknown, bundle: string): string {
  const path = new Field(config, '').at('root').at('path');
  const text = path.text();
  if (text === '') throw path.invalid('must not be empty');
  return isAbsolute(text) ? text : join(bundle, text);
}

function planRoot(
  root: Field,
  namespaces: NamespaceSet,
  cgroup: CgroupPlan,
  context: BundleContext,
): LaunchOperation[] {
  const linux = root.at('linux');
  const source = rootPathOf(root.value, context.bundle);
  const propagation = linux.at('rootfsPropagation').oneOf(rootPropagations, 'rprivate');
  const mounts = planBundleMounts(root.at('mounts'), {
    bundle: context.bundle,
    cgroup,
    ownsCgroup: namespaces.get('cgroup') === '',
    users: namespaces.get('user') === '' ? linux : undefined,
  });
  const fromNode = /slave|shared/;
  const cut =
    fromNode.test(propagation) ||
    mounts.some((mount) => mount.kind === 'bind' && mount.propagation.endsWith('slave'));
  const isOwn = propagation === 'private' || propagation === 'rprivate';
  return [
    { kind: 'root-propagation', propagation: cut ? 'slave' : 'private' },
    { kind: 'bind-root', source, mountPoint: source },
    ...mounts,
    ...planDevices(root, namespaces, mounts),
    ...(root.at('process').at('terminal').truth() ? [{ kind: 'console' } as const] : []),
    ...linux
      .at('maskedPaths')
      .list()
      .map((path) => ({ kind: 'mask', path: path.absolutePath() }) as const),
    ...linux
      .at('readonlyPaths')
      .list()
      .map((path) => ({ kind: 'read-only-path', path: path.absolutePath() }) as const),
    { kind: 'pivot-root', readOnly: root.at('root').at('readonly').truth(), move: context.noPivot },
    ...(isOwn ? [] : [{ kind: 'mounted-propagation', path: '/', propagation } as const]),
    ...planMountedPropagations(root.at('mounts')),
  ];
}

/** Plans the default devices and symlinks, and those of `linux.devices`. Plans nothing if /dev is a bind mount. */
function planDevices(
  root: Field,
  namespaces: NamespaceSet,
  mounts: readonly LaunchOperation[],
): LaunchOperation[] {
  const asked = root.at('linux').at('devices').list().map(readDevice);
  const hasBoundDev = mounts.some(
    (mount) => mount.kind === 'bind' && mount.target.replace(/\/+$/, '') === '/dev',
  );
  if (hasBoundDev) return [];
  const paths = new Set(asked.map(({ path }) => path));
  const devices = [...defaultDevices.filter(({ path }) => !paths.has(path)), ...asked];
  // A user namespace cannot create devices, so the node's are bind-mounted.
  const made = namespaces.has('user')
    ? devices.map(
        ({ path }): LaunchOperation => ({
          kind: 'bind',
          source: path,
          target: path,
          recursive: false,
          flags: [],
          propagation: 'rprivate',
        }),
      )
    : devices;
  return [...made, ...defaultSymlinks];
}

function readDevice(field: Field): Device {
  const type = field.at('type').oneOf(['c', 'u', 'b', 'p']);
  const mode = field.at('fileMode').number(0o666);
  return {
    kind: 'device',
    path: field.at('path').absolutePath(),
    type: type === 'b' ? 'block' : type === 'p' ? 'fifo' : 'character',
    major: type === 'p' ? 0 : field.at('major').number(),
    minor: type === 'p' ? 0 : field.at('minor').number(),
    mode: mode & 0o7777,
    uid: field.at('uid').number(0),
    gid: field.at('gid').number(0),
  };
}

function planNames(root: Field, namespaces: NamespaceSet): LaunchOperation[] {
  const [hostname, domainname] = [root.at('hostname'), root.at('domainname')];
  const [name, domainName] = [hostname.text(''), domainname.text('')];
  for (const field of [hostname, domainname]) {
    if (field.text('') !== '' && !namespaces.has('uts')) throw field.invalid('needs a UTS namespace');
  }
  if (name !== '') return [{ kind: 'hostname', name, domainName }];
  return domainName === ''
    ? []
    : [{ kind: 'sysctl', name: 'kernel.domainname', value: domainName, optional: false }];
}

const ipcSysctl = /^(kernel\.(msg(max|mnb|mni)|sem|shm(all|max|mni|_rmid_forced))|fs\.mqueue\..+)$/;

/** Allows only sysctls of the container's own namespaces. Any other would change the node. */
function planSysctls(sysctls: Field, namespaces: NamespaceSet): LaunchOperation[] {
  return sysctls.entries().map(([name, value]) => {
    const dotted = name.replaceAll('/', '.');
    const isOwn =
      (ipcSysctl.test(dotted) && namespaces.has('ipc')) ||
      (dotted.startsWith('net.') && namespaces.has('network')) ||
      (/^kernel\.(host|domain)name$/.test(dotted) && namespaces.has('uts'));
    if (!isOwn || dotted.includes('..'))
      throw value.invalid('cannot be set, because this sysctl would also apply outside the container');
    return { kind: 'sysctl', name, value: value.text(), optional: false };
  });
}
