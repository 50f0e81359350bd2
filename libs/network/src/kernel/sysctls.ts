/** Sets the sysctls of the node's network namespace, and restores their previous values. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { replaceWhole } from '#libs/files';
import { anySourceSysctls, EnxameError } from '#libs/model';
import { listJson } from './command.js';
import { isContainerDevice } from './host-routes.js';
import { containerPrefix, encryptedDevice, overlayPrefix } from './names.js';

/** Files with the earlier values, one for each family. */
const savedFiles = { ipv4: 'sysctls.json', ipv6: 'sysctls-ipv6.json' } as const;
export type Family = keyof typeof savedFiles;
const root = '/proc/sys/net';

/**
 * Reads synchronously, because the kernel answers from memory and the thread pool would only add five round trips.
 * Yields first, so that other work can run between reads.
 */
async function read(name: string, family: Family = 'ipv4'): Promise<string> {
  await nextTurn();
  return readFileSync(join(root, family, name), 'utf8').trim();
}

async function write(name: string, value: string, family: Family = 'ipv4'): Promise<void> {
  try {
    await writeFile(join(root, family, name), value);
  } catch (cause) {
    throw new EnxameError('failed-precondition', `cannot set net/${family}/${name} to ${value}`, { cause });
  }
}

/**
 * A container's packets may arrive on one device and leave by another, which the reverse path filter would drop. The
 * kernel uses the higher of the values for `all` and for the device. So `all` is set to 0, and every device except
 * those of containers and overlays is given its previous effective value.
 */
async function relaxReversePathFilter(): Promise<void> {
  const all = Number(await read('conf/all/rp_filter'));
  if (all === 0) return;
  for (const device of await readdir(join(root, 'ipv4/conf'))) {
    if (device === 'all' || isContainerDevice(device)) continue;
    const own = Number(await read(`conf/${device}/rp_filter`));
    if (own < all) await write(`conf/${device}/rp_filter`, String(all));
  }
  await write('conf/all/rp_filter', '0');
}

/** Turns on forwarding and translation of 127.0.0.1, and saves their earlier values. Also relaxes `rp_filter`. */
export async function applySysctls(stateDir: string): Promise<void> {
  await setAll(stateDir, 'ipv4', { ip_forward: '1', 'conf/all/route_localnet': '1' });
  await relaxReversePathFilter();
}

/**
 * Called for the first IPv6 network. Once forwarding is on, a device ignores router advertisements and loses the
 * default route that it learned, unless `accept_ra` is 2.
 */
export async function applyIpv6Sysctls(stateDir: string): Promise<void> {
  const wanted: Record<string, string> = {};
  // Only for devices with a learned default route. A container's device must never accept advertisements, which could
  // redirect the node's traffic.
  const learned = ['-6', 'route', 'show', 'default', 'proto', 'ra'];
  const routes = await listJson<{ dev?: string; nexthops?: { dev?: string }[] }>('ip', learned);
  for (const { dev } of routes.flatMap((route) => route.nexthops ?? [route]))
    if (dev !== undefined) wanted[`conf/${dev}/accept_ra`] = '2';
  await setAll(stateDir, 'ipv6', { ...wanted, 'conf/all/forwarding': '1' });
}

/** Whether forwarding is on, and who turned it on. */
export type Forwarding = 'off' | 'by the node' | 'by the machine';

export async function forwardingOf(stateDir: string, family: Family): Promise<Forwarding> {
  const name = family === 'ipv4' ? 'ip_forward' : 'conf/all/forwarding';
  // A kernel without IPv6 has no such file.
  if ((await read(name, family).catch(() => '0')) === '0') return 'off';
  return (await saved(join(stateDir, savedFiles[family])))[name] === '0' ? 'by the node' : 'by the machine';
}

/**
 * Deletes the saved values. Call after a reboot, when the kernel has the machine's own settings again and the saved
 * ones may be stale.
 */
export async function forgetSavedSysctls(stateDir: string): Promise<void> {
  for (const file of Object.values(savedFiles)) await rm(join(stateDir, file), { force: true });
}

/** Saves the earlier values to disk before anything changes. */
async function setAll(stateDir: string, family: Family, wanted: Record<string, string>): Promise<void> {
  const before: Record<string, string> = {};
  for (const [name, value] of Object.entries(wanted)) {
    const current = await read(name, family);
    if (current !== value) before[name] = current;
  }
  if (Object.keys(before).length === 0) return;
  await mkdir(stateDir, { recursive: true });
  const file = join(stateDir, savedFiles[family]);
  // Not synced, because a power cut resets the kernel's settings anyway.
  replaceWhole(file, JSON.stringify({ ...before, ...(await saved(file)) }));
  for (const name of Object.keys(before)) await write(name, wanted[name] ?? '', family);
}

async function saved(file: string): Promise<Record<string, string>> {
  try {
    return JSON.parse(await readFile(file, 'utf8')) as Record<string, string>;
  } catch {
    // Nothing was changed, or the state directory with the previous values is gone.
    return {};
  }
}

/**
 * Disables the reverse path filter on those of the devices that exist. An overlay device receives packets from any
 * client address, which the sending node has checked. A container's packets are checked by the balancer's rules
 * instead, because the main table has no route back to it.
 */
export async function acceptAnySource(...devices: readonly string[]): Promise<void> {
  for (const device of devices) {
    try {
      for (const [name, value] of Object.entries(anySourceSysctls)) {
        const setting = `conf/${device}/${name}`;
        // Write only if the value differs, because a write flushes the kernel's cached routes.
        if ((await read(setting)) !== value) await write(setting, value);
      }
    } catch (error) {
      // Ignore an interface that is gone, because its container may exit at any moment.
      if (existsSync(join(root, `ipv4/conf/${device}`))) throw error;
    }
  }
}

/** Reapplies the settings to all of this node's interfaces, in case something has changed them. */
export async function repairDeviceSysctls(tag: string, bridges: readonly string[]): Promise<void> {
  const prefixes = [containerPrefix(tag), overlayPrefix(tag)];
  const devices = await readdir(join(root, 'ipv4/conf'));
  const own = devices.filter((device) => prefixes.some((prefix) => device.startsWith(prefix)));
  await acceptAnySource(...own, encryptedDevice(tag), ...bridges);
}

/** Restores the settings that `setAll` saved. The changes to `rp_filter` stay. */
export async function restoreSysctls(stateDir: string): Promise<void> {
  for (const family of ['ipv4', 'ipv6'] as const) {
    const file = join(stateDir, savedFiles[family]);
    for (const [name, value] of Object.entries(await saved(file))) {
      // The device may have been removed since.
      if (existsSync(join(root, family, name))) await write(name, value, family);
    }
    await rm(file, { force: true });
  }
}
