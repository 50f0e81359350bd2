/** A root file system layer that disables what systemd must not do on a machine that shares its kernel with others. */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const units = '/etc/systemd/system';

/** These units change kernel-wide settings, wait for hardware, or need the internet. */
const masked = [
  'systemd-modules-load.service',
  'systemd-random-seed.service',
  'systemd-binfmt.service',
  'systemd-pstore.service',
  'systemd-logind.service',
  'systemd-udev-settle.service',
  'proc-sys-fs-binfmt_misc.automount',
  'dev-hugepages.mount',
  'sys-fs-fuse-connections.mount',
  'sys-kernel-config.mount',
  'sys-kernel-debug.mount',
  'sys-kernel-tracing.mount',
  'getty.target',
  'apt-daily.timer',
  'apt-daily-upgrade.timer',
  'dpkg-db-backup.timer',
  'e2scrub_all.timer',
  'e2scrub_reap.service',
  'fstrim.timer',
];

/** These units are installed but disabled. Tests that need them start them. */
const off = [
  'docker.service',
  'docker.socket',
  'containerd.service',
  'ufw.service',
  'ssh.service',
  'ssh.socket',
];

/** Debian 13 and Ubuntu ship these. udev applies them again to every interface that appears. */
const sysctlDefaults = ['rp_filter = 2', 'accept_source_route = 0', 'promote_secondaries = 1']
  .map((setting) => {
    const [name] = setting.split(' ');
    return `net.ipv4.conf.default.${setting}\nnet.ipv4.conf.*.${setting}\n-net.ipv4.conf.all.${name}\n`;
  })
  .join('');

export function layOutSharedKernel(layer: string): string {
  rmSync(layer, { recursive: true, force: true });
  const file = (path: string): string => {
    mkdirSync(join(layer, path, '..'), { recursive: true });
    return join(layer, path);
  };
  for (const unit of masked) symlinkSync('/dev/null', file(`${units}/${unit}`));
  // Apply only the network sysctls. They are private to the machine, and udevd's rules use them for every new device.
  writeFileSync(
    file(`${units}/systemd-sysctl.service.d/network-alone.conf`),
    '[Service]\nExecStart=\nExecStart=/lib/systemd/systemd-sysctl --prefix=/net\n',
  );
  writeFileSync(
    file('/etc/systemd/system-preset/00-machine.preset'),
    off.map((unit) => `disable ${unit}\n`).join(''),
  );
  writeFileSync(file('/usr/lib/sysctl.d/50-default.conf'), sysctlDefaults);
  return layer;
}
