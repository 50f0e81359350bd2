/**
 * Translates a launch plan into the config.json of an OCI bundle, for an external runtime. Pure. The steps that our
 * launcher still does (the cgroups with their limits, the overlay, the interfaces) stay in the plan, and the rest
 * becomes configuration.
 */
import { EnxameError } from '#libs/model';
import type {
  BindMount,
  ExecPlan,
  FilesystemMount,
  LaunchOperation,
  LaunchPlan,
} from '../launcher/launch-plan.js';
import { optionOf } from '../launcher/mount-flags.js';
import { mappingsOf, externalMountsFor, type Places } from './external-mounts.js';
import { capabilityNames } from '../sandbox/capabilities.js';
import { allowedDevices, defaultDevices } from '../sandbox/default-sandbox.js';
import { counts, type SeccompTarget } from '../sandbox/seccomp-compiler.js';
import type { SeccompProfile } from '../sandbox/seccomp-profile.js';

export interface ExternalPlace {
  /** The runtime's program. */
  program: string;
  /** Folder of the runtime's own state (`--root`). */
  root: string;
  bundle: string;
  /** Our init program, for containers that ask for an init. */
  init: string;
}

/** Settings that a plan has only in compiled form, but that a bundle needs in their original form. */
export interface ExternalExtras {
  /** Undefined: unconfined. */
  seccomp: SeccompProfile | undefined;
  target: Omit<SeccompTarget, 'capabilities'>;
  /** Below the root of each hierarchy. */
  cgroupsPath: string;
  /** Lines of `devices.allow`. `all`: every device. */
  deviceRules: readonly string[] | 'all';
}

type Kind = LaunchOperation['kind'];
type Of<K extends Kind> = Extract<LaunchOperation, { kind: K }>;

/** Operations that stay with our launcher when an external runtime runs the container. */
const kept = new Set<Kind>([
  'cgroup-directory',
  'cgroup-write',
  'cgroup-join',
  'device-program',
  'stdio',
  'log',
  'oom-file',
  'interface',
  'resolver',
  'host-sysctl',
  'overlay-root',
  'file',
  'id-maps',
]);
const unavailable: Partial<Record<Kind, string>> = {
  'bind-root': 'a directory as the root file system',
  'image-mount': 'an image mount',
  'mounted-propagation': 'a tmpfs with mount propagation',
};

export function planExternal(
  asked: LaunchPlan,
  { init, ...place }: ExternalPlace,
  extras: ExternalExtras,
): { plan: LaunchPlan; config: unknown } {
  const plan = { ...asked, operations: withInitProgram(asked.operations, init) };
  const find = finderOf(plan.operations);
  for (const { kind } of plan.operations) {
    const what = unavailable[kind];
    if (what !== undefined) throw missing(what);
  }
  const maps = find('id-maps');
  const own = plan.operations.filter(({ kind }) => kept.has(kind));
  const { paths, operations } = externalMountsFor(plan.operations, own, maps);
  const mounts = plan.operations
    .flatMap((one) => bundleMountOf(one, paths))
    .concat(cgroupMount(plan.operations));
  const checks = mounts.map(({ destination }) => ({ kind: 'external-mount', path: destination }) as const);
  return {
    plan: {
      ...plan,
      operations: [{ kind: 'external-runtime', ...place }, ...operations, ...checks],
    },
    config: {
      ociVersion: '1.0.2',
      root: {
        path: finderOf(operations)('overlay-root')?.mountPoint,
        readonly: find('pivot-root')?.readOnly ?? false,
      },
      ...(find('hostname') === undefined ? {} : { hostname: find('hostname')?.name }),
      process: externalProcess(plan.operations),
      mounts,
      ...hooksOf(plan.operations),
      linux: {
        namespaces: namespacesOf(plan.operations),
        ...(maps === undefined
          ? {}
          : { uidMappings: mappingsOf(maps.uids), gidMappings: mappingsOf(maps.gids) }),
        cgroupsPath: extras.cgroupsPath,
        resources: { devices: deviceRules(extras.deviceRules) },
        devices: devicesOf(plan.operations),
        sysctl: sysctlsOf(plan.operations),
        maskedPaths: all(plan.operations, 'mask').map(({ path }) => path),
        readonlyPaths: all(plan.operations, 'read-only-path')
          .map(({ path }) => path)
          .filter((path) => path !== cgroupRoot),
        rootfsPropagation: find('root-propagation')?.propagation === 'slave' ? 'rslave' : 'rprivate',
        ...seccompOf(plan.operations, extras),
      },
    },
  };
}

/** Plans an exec whose `process` is written to `path`, in the bundle. */
export function planExternalExec(plan: ExecPlan, path: string): { plan: ExecPlan; process: unknown } {
  const stdio = all(plan.operations, 'stdio');
  return {
    plan: { ...plan, operations: [...stdio, { kind: 'external-process', path }] },
    process: externalProcess(plan.operations),
  };
}

/** The same path as in Docker's containers. */
const initPath = '/sbin/docker-init';

/** If the plan asks for an init, binds the init program into the container and runs the command through it. */
function withInitProgram(operations: readonly LaunchOperation[], source: string): readonly LaunchOperation[] {
  if (finderOf(operations)('init') === undefined) return operations;
  const file: BindMount = {
    kind: 'bind',
    source,
    target: initPath,
    recursive: false,
    flags: ['read-only'],
    propagation: 'private',
  };
  return operations.flatMap((one): LaunchOperation[] => {
    if (one.kind === 'init') return [file];
    return [one.kind === 'exec' ? { ...one, argv: [initPath, '--', ...one.argv] } : one];
  });
}

const cgroupRoot = '/sys/fs/cgroup';

function all<K extends Kind>(operations: readonly LaunchOperation[], kind: K): Of<K>[] {
  return operations.filter((one): one is Of<K> => one.kind === kind);
}

function finderOf(operations: readonly LaunchOperation[]): <K extends Kind>(kind: K) => Of<K> | undefined {
  return (kind) => all(operations, kind).at(-1);
}

function missing(what: string): EnxameError {
  return new EnxameError(
    'not-implemented',
    `${what}: not available with an external runtime in this version`,
  );
}

function externalProcess(operations: readonly LaunchOperation[]): unknown {
  const find = finderOf(operations);
  const [stdio, user, rights, score] = [find('stdio'), find('user'), find('capabilities'), find('oom-score')];
  const profile = find('app-armor');
  const limitOf = (value: bigint): bigint => BigInt.asUintN(64, value);
  const names = (mask: bigint | undefined): string[] => capabilityNames(mask ?? 0n);
  return {
    terminal: stdio?.tty ?? false,
    ...(stdio?.tty && stdio.rows > 0 ? { consoleSize: { height: stdio.rows, width: stdio.columns } } : {}),
    user: {
      uid: user?.uid ?? 0,
      gid: user?.gid ?? 0,
      additionalGids: user?.groups ?? [],
      umask: find('umask')?.mask,
    },
    args: find('exec')?.argv ?? [],
    env: find('environment')?.variables ?? [],
    cwd: find('workdir')?.path ?? '/',
    capabilities: {
      bounding: names(rights?.bounding),
      effective: names(rights?.effective),
      permitted: names(rights?.permitted),
      inheritable: names(rights?.inheritable),
      ambient: names(rights?.ambient),
    },
    rlimits: all(operations, 'rlimit').map(({ name, soft, hard }) => ({
      type: `RLIMIT_${name.toUpperCase()}`,
      soft: Number(limitOf(soft)),
      hard: Number(limitOf(hard)),
    })),
    ...(profile === undefined ? {} : { apparmorProfile: profile.profile }),
    noNewPrivileges: find('no-new-privileges') !== undefined,
    ...(score === undefined ? {} : { oomScoreAdj: score.value }),
  };
}

function hooksOf(operations: readonly LaunchOperation[]): { hooks?: object } {
  const hooks: Record<string, object[]> = {};
  for (const { stage, path, args, environment: env, timeoutSeconds } of all(operations, 'hook'))
    (hooks[stage] ??= []).push({
      path,
      args: args.length > 0 ? args : [path],
      env,
      timeout: timeoutSeconds || undefined,
    });
  return Object.keys(hooks).length > 0 ? { hooks } : {};
}

/** Sets the domain name as a sysctl, because the OCI specification has no field for it before version 1.1. */
function sysctlsOf(operations: readonly LaunchOperation[]): Record<string, string> {
  const domainName = finderOf(operations)('hostname')?.domainName ?? '';
  return {
    ...(domainName === '' ? {} : { 'kernel.domainname': domainName }),
    ...Object.fromEntries(
      all(operations, 'sysctl').map(({ name, value }) => [name.replaceAll('/', '.'), value]),
    ),
  };
}

function namespacesOf(operations: readonly LaunchOperation[]): unknown[] {
  const made = finderOf(operations)('namespaces');
  const fresh = (['pid', 'network', 'ipc', 'mount', 'uts', 'cgroup'] as const).filter((type) => made?.[type]);
  const joined = all(operations, 'join-namespace').map(({ namespace, path }) => ({ type: namespace, path }));
  const isMapped = all(operations, 'id-maps').length > 0 && !joined.some(({ type }) => type === 'user');
  return [...(isMapped ? [{ type: 'user' }] : []), ...fresh.map((type) => ({ type })), ...joined];
}

interface BundleMount {
  destination: string;
  type: string;
  source: string | undefined;
  options: string[];
}

function isCgroupMount(mount: FilesystemMount): boolean {
  return mount.target === cgroupRoot || mount.target.startsWith(`${cgroupRoot}/`);
}

function bundleMountOf(operation: LaunchOperation, paths: Places['paths']): BundleMount[] {
  if (operation.kind === 'mount' && !isCgroupMount(operation)) {
    const { type, source, target, flags, options } = operation;
    return [{ destination: target, type, source, options: [...flags.map(optionOf), ...options] }];
  }
  if (operation.kind === 'memory-file') {
    // In a user namespace, a runtime cannot remove any of the flags that the file is mounted with, so list them all.
    const options = ['bind', 'ro', 'nosuid', 'nodev', 'noexec'];
    return [{ destination: operation.path, type: 'bind', source: paths.get(operation), options }];
  }
  return operation.kind === 'bind' ? [bindOf(operation, paths.get(operation))] : [];
}

function bindOf(bind: BindMount, source = bind.source): BundleMount {
  const options = [bind.recursive ? 'rbind' : 'bind', ...bind.flags.map(optionOf)];
  return {
    destination: bind.target,
    type: 'bind',
    source,
    options: [...options, bind.propagation],
  };
}

/** A single `cgroup` mount in place of the plan's mount for each hierarchy. */
function cgroupMount(operations: readonly LaunchOperation[]): BundleMount[] {
  const mounts = all(operations, 'mount').filter((mount) => mount.type.startsWith('cgroup'));
  if (mounts.length === 0) return [];
  const readOnly = mounts.some(({ flags }) => flags.includes('read-only'));
  const options = ['nosuid', 'noexec', 'nodev', 'relatime', ...(readOnly ? ['ro'] : [])];
  return [{ destination: cgroupRoot, type: 'cgroup', source: 'cgroup', options }];
}

const deviceLetters = { character: 'c', block: 'b', fifo: 'p' } as const;
const defaultPaths = new Set(defaultDevices.map(({ path }) => path));

/** Returns the devices other than the default ones, which every runtime creates itself. */
function devicesOf(operations: readonly LaunchOperation[]): unknown[] {
  return all(operations, 'device')
    .filter(({ path }) => !defaultPaths.has(path))
    .map(({ path, type, major, minor, mode, uid, gid }) => ({
      path,
      type: deviceLetters[type],
      ...(type === 'fifo' ? {} : { major, minor }),
      fileMode: mode,
      uid,
      gid,
    }));
}

function deviceRules(rules: readonly string[] | 'all'): unknown[] {
  if (rules === 'all') return [{ allow: true, access: 'rwm' }];
  const lines = [...allowedDevices, ...rules].map((line) => {
    const [type, numbers = '', access] = line.split(' ');
    const [major, minor] = numbers.split(':').map((text) => (text === '*' ? undefined : Number(text)));
    return { allow: true, type, major, minor, access };
  });
  return [{ allow: false, access: 'rwm' }, ...lines];
}

function seccompOf(operations: readonly LaunchOperation[], { seccomp, target }: ExternalExtras): object {
  // A privileged container's plan has no filter unless its profile is a custom one.
  if (seccomp === undefined || all(operations, 'seccomp').length === 0) return {};
  const capabilities = capabilityNames(finderOf(operations)('capabilities')?.bounding ?? 0n);
  return {
    seccomp: {
      defaultAction: seccomp.defaultAction,
      ...(seccomp.defaultErrno === undefined ? {} : { defaultErrnoRet: seccomp.defaultErrno }),
      architectures:
        target.architecture === 'amd64'
          ? ['SCMP_ARCH_X86_64', 'SCMP_ARCH_X86', 'SCMP_ARCH_X32']
          : ['SCMP_ARCH_AARCH64', 'SCMP_ARCH_ARM'],
      syscalls: seccomp.rules
        .filter((rule) => counts(rule, { ...target, capabilities }))
        .map(({ names, action, errno, args }) => ({
          names,
          action,
          ...(errno === undefined ? {} : { errnoRet: errno }),
          args: args.map(({ index, value, valueTwo, op }) => ({
            index,
            value: Number(value),
            valueTwo: Number(valueTwo),
            op,
          })),
        })),
    },
  };
}
