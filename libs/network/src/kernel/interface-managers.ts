/**
 * Stops the machine's own programs from reconfiguring this node's interfaces, through files in /run. A reboot removes
 * the files, so they are written again before the first interface is created.
 */
import { existsSync, readlinkSync } from 'node:fs';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { replaceWhole } from '#libs/files';
import { anySourceSysctls } from '#libs/model';
import { mustRun } from './command.js';
import { containerPrefix, encryptedDevice, overlayPrefix } from './names.js';

function filesOf(tag: string): Record<'networkd' | 'udev' | 'sysctl', string> {
  return {
    // networkd uses the first file that matches; udev and sysctl let the last one win.
    networkd: `/run/systemd/network/00-enxame-${tag}.network`,
    udev: `/run/udev/rules.d/zz-enxame-${tag}.rules`,
    sysctl: `/run/sysctl.d/zz-enxame-${tag}.conf`,
  };
}

/** Names and patterns of the interfaces that every node may have. */
export function ownDevices(tag: string): string[] {
  return [`${containerPrefix(tag)}*`, `${overlayPrefix(tag)}*`, encryptedDevice(tag)];
}

/**
 * Marks our interfaces as unmanaged. Otherwise a `.network` file that matches `e*` would give containers' interfaces
 * the machine's address and default route. `dm-` and `dn-` are parents of macvlan and ipvlan networks.
 */
function networkdFile(tag: string): string {
  const devices = [...ownDevices(tag), 'dm-????????????', 'dn-????????????'];
  return `[Match]\nName=${devices.join(' ')}\n\n[Link]\nUnmanaged=yes\n`;
}

/**
 * Stops udev from running systemd-sysctl for our new interfaces, which applies patterns like `net.ipv4.conf.*.rp_filter
 * = 2`. Our sysctl file would undo that a moment later, but a container's first packet could be lost in between.
 */
function udevRule(tag: string): string {
  return `ACTION=="add", SUBSYSTEM=="net", KERNEL=="${ownDevices(tag).join('|')}", RUN="/bin/true"\n`;
}

/** For `sysctl --system` and restarts of systemd-sysctl. A leading `-` ignores interfaces that do not exist. */
function sysctlFile(tag: string, bridges: readonly string[]): string {
  // Skip user-chosen bridge names with characters that are special in this file. The periodic audit covers those
  // bridges.
  const devices = [...ownDevices(tag), ...bridges.filter((name) => /^[\w.-]+$/.test(name)).sort()];
  const settings = Object.entries(anySourceSysctls);
  return devices
    .flatMap((device) => settings.map(([name, value]) => `-net/ipv4/conf/${device}/${name} = ${value}\n`))
    .join('');
}

/**
 * Returns true if the machine's systemd and its configuration apply to this node. Nodes of local clusters have their
 * own namespaces.
 */
function isInMachineNamespace(): boolean {
  try {
    return (
      existsSync('/run/systemd/system') &&
      readlinkSync('/proc/1/ns/net') === readlinkSync('/proc/self/ns/net')
    );
  } catch {
    return false;
  }
}

/** Of two files with the same name, the one in the later directory counts. */
const sysctlDirectories = ['/usr/lib/sysctl.d', '/usr/local/lib/sysctl.d', '/run/sysctl.d', '/etc/sysctl.d'];

/** The contents of the machine's sysctl files, in the order in which they are applied. */
export async function readSysctlFiles(): Promise<string[]> {
  if (!isInMachineNamespace()) return [];
  const byName = new Map<string, string>();
  for (const directory of sysctlDirectories) {
    for (const name of await readdir(directory).catch(() => []))
      if (name.endsWith('.conf')) byName.set(name, join(directory, name));
  }
  const files = [...[...byName.keys()].sort().map((name) => byName.get(name)!), '/etc/sysctl.conf'];
  return Promise.all(files.map((file) => readFile(file, 'utf8').catch(() => '')));
}

async function provide(file: string, content: string): Promise<void> {
  if ((await readFile(file, 'utf8').catch(() => '')) === content) return;
  await mkdir(dirname(file), { recursive: true });
  // networkd reads its files as an unprivileged user.
  replaceWhole(file, content, 0o644);
}

/** Call before the first interface is created. Rejects when udev or networkd runs and does not answer. */
export async function claimInterfaces(tag: string): Promise<void> {
  if (!isInMachineNamespace()) return;
  await provide(filesOf(tag).networkd, networkdFile(tag));
  await provide(filesOf(tag).udev, udevRule(tag));
  await claimBridges(tag, []);
  // Reload even if the files already existed, because an agent may have been killed before reloading.
  await reload();
}

/** Call before one of these bridges is created. */
export async function claimBridges(tag: string, bridges: readonly string[]): Promise<void> {
  if (!isInMachineNamespace()) return;
  // Ubuntu also sets `all.rp_filter`, which overrides a lower value on an interface, so reset it to 0. The machine's
  // own interfaces keep their filter, because the agent has copied the value to each of them.
  const setsAll = (await readSysctlFiles()).some((text) =>
    /^[^#;\n]*conf[./]all[./]rp_filter\s*=\s*[12]/m.test(text),
  );
  const all = setsAll ? 'net.ipv4.conf.all.rp_filter = 0\n' : '';
  await provide(filesOf(tag).sysctl, all + sysctlFile(tag, bridges));
}

/** Call after the last interface is gone. */
export async function releaseInterfaces(tag: string): Promise<void> {
  const files = Object.values(filesOf(tag)).filter((file) => existsSync(file));
  if (files.length === 0 || !isInMachineNamespace()) return;
  for (const file of files) await rm(file, { force: true });
  await reload();
}

async function reload(): Promise<void> {
  await Promise.all([
    existsSync('/run/udev/control') && mustRun('udevadm', ['control', '--reload']),
    existsSync('/run/systemd/netif/state') && mustRun('networkctl', ['reload']),
  ]);
}
