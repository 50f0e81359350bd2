/** Plans the privileges and environment of a process, for a container's first process and for execs. */
import { EnxameError } from '#libs/model';
import type { LaunchOperation } from '../launcher/launch-plan.js';
import type { ContainerConfig } from '../contract.js';
import { unconfined } from '../sandbox/app-armor.js';
import { capabilityMask, resolveCapabilities } from '../sandbox/capabilities.js';
import { defaultSeccompProfile } from '../sandbox/default-profile.js';
import { compileSeccomp, type SeccompTarget } from '../sandbox/seccomp-compiler.js';
import { parseSeccompProfile, type SeccompProfile } from '../sandbox/seccomp-profile.js';
import { planUlimits, type NodeLimits } from './ulimits.js';
import type { ResolvedUser } from './users.js';

/** Facts of the node that plans depend on. */
export interface NodeFacts {
  architecture: SeccompTarget['architecture'] | undefined;
  kernelRelease: string;
  limits: NodeLimits;
  appArmor: boolean;
}

const argvItemsMax = 10_000;

export function planProcess(options: {
  config: ContainerConfig;
  user: ResolvedUser;
  argv: readonly string[];
  environment: readonly string[];
  workdir: string;
  createWorkdir: boolean;
  /** `docker exec --privileged`, which gives the process more privileges than the container has. */
  privileged: boolean;
  node: NodeFacts;
}): LaunchOperation[] {
  const { config, node, user, argv } = options;
  if (argv.length === 0 || argv[0] === '') throw new EnxameError('invalid-argument', 'no command specified');
  if (argv.length > argvItemsMax) {
    throw new EnxameError('invalid-argument', `the command must have at most ${argvItemsMax} arguments`);
  }
  for (const text of [...argv, ...options.environment, options.workdir]) {
    if (text.includes('\0'))
      throw new EnxameError('invalid-argument', 'command and environment must not contain a NUL byte');
  }
  if (!options.workdir.startsWith('/')) {
    throw new EnxameError(
      'invalid-argument',
      `the working directory '${options.workdir}' is invalid, it needs to be an absolute path`,
    );
  }
  const { security } = config;
  const privileged = options.privileged || security.privileged;
  const capabilities = resolveCapabilities({
    add: security.capabilitiesAdd,
    drop: security.capabilitiesDrop,
    privileged,
  });
  const chosen = capabilityMask(capabilities);
  // External runtimes refuse capabilities that the node lacks, which --privileged asks for: leave those out.
  const mask = config.userNamespace === undefined ? chosen & node.limits.capabilities : chosen;
  // A privileged container gets a seccomp filter only from a custom profile, and a privileged exec never.
  const isFree = options.privileged || (security.privileged && security.seccomp.mode !== 'custom');
  const program = isFree ? undefined : seccompProgram(config, capabilities, node);
  return [
    ...planUlimits(config.ulimits, node.limits),
    ...oomScore(config, node.limits),
    ...(security.noNewPrivileges ? [{ kind: 'no-new-privileges' } as const] : []),
    { kind: 'capabilities', bounding: mask, effective: mask, permitted: mask, inheritable: 0n },
    { kind: 'user', uid: user.uid, gid: user.gid, groups: user.groups },
    ...(program === undefined ? [] : [{ kind: 'seccomp', program } as const]),
    ...appArmorOf(security, node),
    ...(config.umask === undefined ? [] : [{ kind: 'umask', mask: config.umask } as const]),
    { kind: 'workdir', path: options.workdir, create: options.createWorkdir },
    { kind: 'environment', variables: options.environment },
    { kind: 'exec', argv },
  ];
}

function appArmorOf({ appArmorProfile }: ContainerConfig['security'], node: NodeFacts): LaunchOperation[] {
  if (!node.appArmor || appArmorProfile === undefined || appArmorProfile === unconfined) return [];
  return [{ kind: 'app-armor', profile: appArmorProfile }];
}

/** Plans the OOM score adjustment. Without CAP_SYS_RESOURCE, it cannot be lower than this process's own. */
function oomScore(config: ContainerConfig, limits: NodeLimits): LaunchOperation[] {
  const value = limits.mayRaise ? config.oomScoreAdj : Math.max(config.oomScoreAdj, limits.oomScoreAdj);
  return value === limits.oomScoreAdj ? [] : [{ kind: 'oom-score', value }];
}

const compiledMax = 64;
/**
 * A cache of compiled seccomp filters. Nearly all containers have the same capabilities and profile, and so share one.
 */
const compiled = new Map<string, Buffer>();

/** Undefined: unconfined. */
export function seccompProfileOf(
  seccomp: ContainerConfig['security']['seccomp'],
): SeccompProfile | undefined {
  if (seccomp.mode === 'unconfined') return undefined;
  return seccomp.mode === 'custom' ? parseSeccompProfile(seccomp.profile) : defaultSeccompProfile;
}

function seccompProgram(
  config: ContainerConfig,
  capabilities: readonly string[],
  node: NodeFacts,
): Buffer | undefined {
  const { seccomp } = config.security;
  if (seccomp.mode === 'unconfined') return undefined;
  if (node.architecture === undefined) {
    throw new EnxameError(
      'not-implemented',
      'seccomp profiles are supported only on amd64 and arm64 in this version',
    );
  }
  const text = seccomp.mode === 'custom' ? seccomp.profile : '';
  const key = `${node.architecture} ${node.kernelRelease} ${capabilities.join(',')} ${text}`;
  const known = compiled.get(key);
  if (known !== undefined) return known;
  const profile = seccompProfileOf(seccomp) ?? defaultSeccompProfile;
  const program = compileSeccomp(profile, {
    architecture: node.architecture,
    capabilities,
    kernelRelease: node.kernelRelease,
  });
  if (compiled.size >= compiledMax) compiled.clear();
  compiled.set(key, program);
  return program;
}
