/**
 * AppArmor, if the kernel has it. A container gets the profile named `docker-default` unless it is privileged or asks
 * for another.
 */
import { EnxameError } from '#libs/model';
import { execFile } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { ContainerConfig } from '../contract.js';

/** The default profile has the same name as in Docker, because users and clients know that name. */
export const defaultAppArmorProfile = 'docker-default';
export const unconfined = 'unconfined';

const enabledFile = '/sys/module/apparmor/parameters/enabled';
const profilesFile = '/sys/kernel/security/apparmor/profiles';
const stackingFile = '/proc/sys/kernel/apparmor_restrict_unprivileged_unconfined';
const parserPaths = ['/sbin/apparmor_parser', '/usr/sbin/apparmor_parser'];
const loadMsMax = 120_000;

/** Whether the kernel enforces AppArmor, even where no profile can be loaded. */
export function isAppArmorOn(): boolean {
  return existsSync(enabledFile) && readFileSync(enabledFile, 'utf8').startsWith('Y');
}

/** Whether AppArmor can be used: as dockerd, only where profiles can be loaded. */
export function hasAppArmor(): boolean {
  return isAppArmorOn() && existsSync(profilesFile) && parserPaths.some((path) => existsSync(path));
}

/** Sets the profile when a container is made, for `inspect` to show. */
export function withAppArmor(config: ContainerConfig, isThere: boolean): ContainerConfig {
  const { appArmorProfile: asked, ...security } = config.security;
  if (!isThere) return { ...config, security };
  const appArmorProfile = asked ?? (security.privileged ? unconfined : defaultAppArmorProfile);
  return { ...config, security: { ...security, appArmorProfile } };
}

/**
 * The families that the default seccomp profile leaves out, except DECnet, for which AppArmor has no name. Seccomp cannot
 * stop a program from asking for them through the 32-bit `socketcall`.
 */
const deniedFamilies = 'alg appletalk atmsvc ax25 caif econet ipx irda isdn netrom rose vsock wanpipe'.split(
  ' ',
);

/**
 * Second line of defence behind capabilities, seccomp and mounts. In /proc and /sys, containers may write only to the
 * directories of processes, to /proc/sys/kernel/shm* and to /sys/fs/cgroup. A denial can have no exceptions, so the
 * patterns match every other name. Containers may trace and signal only processes with the same profile.
 *
 * `abstractions/base` uses variables that `tunables/global` declares. From AppArmor 4 on (Ubuntu 24.04, Debian 13), runc and
 * crun run under profiles of these names, and must still be able to stop their containers. So must the dockerd
 * of Docker's snap, whose containers share this profile.
 *
 * With `kernel.apparmor_restrict_unprivileged_unconfined=1` (Ubuntu 26.04), a process that has dropped its capabilities gets
 * the profile stacked on its previous label. Without rules for that peer, it could not even signal its own children.
 */
const defaultRules = `
include if exists <tunables/global>

profile ${defaultAppArmorProfile} flags=(attach_disconnected,mediate_deleted) {
  include if exists <abstractions/base>

  file,
  network,
  capability,
  umount,

  signal (receive) peer=unconfined,
  signal (receive) peer=/usr/bin/*,
  signal (receive) peer=runc,
  signal (receive) peer=crun,
  signal (receive) peer=snap.docker.dockerd,
  signal (send, receive) peer=${defaultAppArmorProfile},
  ptrace (trace, read, tracedby, readby) peer=${defaultAppArmorProfile},
  signal (send, receive) peer="${defaultAppArmorProfile}//&unconfined",
  ptrace (trace, read, tracedby, readby) peer="${defaultAppArmorProfile}//&unconfined",

  deny mount,
  ${deniedFamilies.map((family) => `deny network ${family},`).join('\n  ')}

  deny /proc/* w,
  deny /proc/{[^1-9s/],s[^y],sy[^s],sys[^/]}** w,
  deny /proc/sys/{[^k],k[^e]}** w,
  deny /proc/sys/kernel/{[^s],s[^h],sh[^m]}** w,
  deny /proc/{sysrq-trigger,kcore} rwklx,

  deny /sys/{[^f/],f[^s],fs[^/]}** wklx,
  deny /sys/fs/{[^c],c[^g]}** wklx,
  deny /sys/{firmware,kernel/security,devices/virtual/powercap}/** rwklx,
}
`;

/**
 * The profile for a machine with this policy directory. It pins ABI 3.0 where the machine has it: in later ones `network`
 * no longer covers unix sockets.
 */
export function defaultProfile(policyDirectory = '/etc/apparmor.d'): string {
  return (existsSync(`${policyDirectory}/abi/3.0`) ? 'abi <abi/3.0>,' : '') + defaultRules;
}

export interface ProfileOwners {
  /** The administrator keeps a profile of this name in /etc/apparmor.d. */
  hasOwnFile: boolean;
  hasDockerd: boolean;
  /** The kernel gives containers the label `docker-default//&unconfined`. */
  stacksLabels: boolean;
}

/**
 * Whether to replace a default profile that is already loaded. The previous release may have loaded it, and an
 * upgrade must correct its rules. An administrator's profile is never replaced, and dockerd's only where it would keep our
 * containers from sending signals.
 */
export function mayReplaceProfile({ hasOwnFile, hasDockerd, stacksLabels }: ProfileOwners): boolean {
  return !hasOwnFile && (!hasDockerd || stacksLabels);
}

function readProfileOwners(): ProfileOwners {
  return {
    hasOwnFile: ['docker', defaultAppArmorProfile].some((name) => existsSync(`/etc/apparmor.d/${name}`)),
    hasDockerd: ['/run/docker.pid', '/run/snap.docker'].some((path) => existsSync(path)),
    stacksLabels: existsSync(stackingFile) && readFileSync(stackingFile, 'utf8').startsWith('1'),
  };
}

let loading: Promise<void> | undefined;
let refreshing: Promise<void> | undefined;

/**
 * Replaces the default profile that an earlier run has loaded, once per process. This also corrects the containers that are
 * running. If it fails, they and new ones keep the loaded profile.
 */
export function refreshAppArmor(onError: (error: unknown) => void): void {
  refreshing ??= isLoaded()
    .then((isThere) => (isThere && mayReplaceProfile(readProfileOwners()) ? load() : undefined))
    .catch(onError);
}

/** Loads the default profile unless the kernel has it. An administrator's tools may unload it at any time. */
export async function prepareAppArmor({ security }: ContainerConfig): Promise<void> {
  if (security.appArmorProfile !== defaultAppArmorProfile) return;
  await refreshing;
  if (await isLoaded()) return;
  loading ??= load().finally(() => (loading = undefined));
  await loading;
}

async function isLoaded(): Promise<boolean> {
  const loaded = await readFile(profilesFile, 'utf8');
  return loaded.split('\n').some((line) => line.startsWith(`${defaultAppArmorProfile} (`));
}

function load(): Promise<void> {
  const parser = parserPaths.find((path) => existsSync(path)) ?? 'apparmor_parser';
  return new Promise((resolve, reject) => {
    const child = execFile(
      parser,
      ['--replace', '--skip-cache'],
      { timeout: loadMsMax },
      (error, _out, words) => {
        if (error === null) return resolve();
        const why = words.trim() || error.message;
        reject(
          new EnxameError(
            'failed-precondition',
            `cannot load AppArmor profile ${defaultAppArmorProfile}: ${why}`,
          ),
        );
      },
    );
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(defaultProfile());
  });
}
