/** Finds the settings that most likely made a step of the self-test fail. */
import type { SelfTestFailure, SelfTestStep } from '#libs/model';
import { hasAppArmor } from '#libs/runtime';
import { readdir, readFile } from 'node:fs/promises';
import { run } from './probe.js';

export interface MachineSettings {
  securityModule?: 'apparmor' | 'selinux';
  isForwarding: boolean;
  /** Up to three devices where rp_filter is on, out of `all` and the node's container interfaces. */
  filteredDevices: string[];
  /**
   * Base chains of other programs that drop or reject packets, by their policy, their rules or a chain they jump to.
   */
  firewalls: { table: string; hook: string }[];
}

type Suspects = SelfTestFailure['suspects'];

const byMessage = (dataRoot: string): [RegExp, reason: string, command: string][] => [
  [/apparmor/i, 'AppArmor does not accept the default container profile', 'journalctl -b -g apparmor'],
  [
    /unknown device type/i,
    "the kernel lacks a module, such as vxlan or veth. Install Ubuntu's linux-modules-extra or RHEL's kernel-modules-extra, or reboot if the kernel was upgraded",
    'modprobe -a vxlan veth bridge',
  ],
  [/no space|ENOSPC/i, 'the disk is full', `df -h ${dataRoot}`],
  [
    /overlay/i,
    'the data directory must be on ext4, xfs or btrfs, and the kernel needs overlayfs',
    `findmnt -T ${dataRoot}`,
  ],
  [/cgroup/i, 'cgroups are missing or read-only, as in some VPS containers', 'findmnt -R /sys/fs/cgroup'],
  [/seccomp/i, 'the seccomp profile is invalid, or the kernel lacks seccomp', 'cat /etc/enxame/config.json'],
];

/** Pure. */
export function suspectsOf(
  step: SelfTestStep,
  error: string,
  settings: MachineSettings,
  dataRoot: string,
): Suspects {
  // That step writes to a tmpfs, so blame the size of /dev/shm and not the disk.
  if (step === 'shared-memory' && /no space/i.test(error))
    return [
      {
        reason: "a container's /dev/shm is too small. Check the setting default-shm-size",
        command: 'cat /etc/enxame/config.json',
      },
    ];
  const isTraffic = step === 'dns' || step === 'outgoing' || step === 'published-port';
  const suspects = isTraffic
    ? trafficSuspects(step === 'dns' ? ['input', 'output'] : ['forward'], settings)
    : byMessage(dataRoot)
        .filter(([pattern]) => pattern.test(error))
        .map(([, reason, command]) => ({ reason, command }));
  if (settings.securityModule === 'selinux')
    suspects.push({
      reason:
        'SELinux is enforcing. If it logged a denial, run "setenforce 0" and set SELINUX=permissive in /etc/selinux/config',
      command: "journalctl -b -g 'avc: +denied'",
    });
  if (settings.securityModule === 'apparmor' && suspects.length === 0 && /permission denied/i.test(error))
    suspects.push({
      reason:
        'the loaded AppArmor profile docker-default forbids it. Enxame does not replace one from /etc/apparmor.d',
      command: 'journalctl -b -k -g DENIED',
    });
  if (suspects.length > 0) return suspects;
  return isTraffic
    ? [{ reason: 'a forwarding rule or a routing rule drops the packets', command: 'iptables-legacy-save' }]
    : [{ reason: "unknown; see the node's log", command: 'journalctl -u enxame' }];
}

function trafficSuspects(
  hooks: string[],
  { isForwarding, filteredDevices, firewalls }: MachineSettings,
): Suspects {
  const suspects: Suspects = [];
  if (!isForwarding && hooks.includes('forward')) {
    const reason =
      'IP forwarding is off. Turn it on, and check that no file in /etc/sysctl.d sets net.ipv4.ip_forward to 0';
    suspects.push({ reason, command: 'sysctl -w net.ipv4.ip_forward=1' });
  }
  if (filteredDevices.length > 0) {
    const reason = `rp_filter must be 0 on ${filteredDevices.join(', ')}, but something has turned it on`;
    suspects.push({ reason, command: 'grep -r rp_filter /etc/sysctl.conf /etc/sysctl.d /usr/lib/sysctl.d' });
  }
  for (const { table, hook } of firewalls) {
    if (![...hooks, 'prerouting', 'postrouting'].includes(hook)) continue;
    const rules = hook === 'forward' ? 'forwarding' : hook;
    const reason = `the ${rules} rules of firewall table "${table}" drop or reject packets`;
    suspects.push({ reason, command: `nft list table ${table}` });
  }
  return suspects;
}

/** Call it while the container is running. `devicePrefix` is the name prefix of the node's container interfaces. */
export async function readSettings(devicePrefix: string): Promise<MachineSettings> {
  const isOn = async (name: string): Promise<boolean> =>
    (await readFile(`/proc/sys/net/ipv4/${name}`, 'utf8').catch(() => '0')).trim() !== '0';
  const filteredDevices: string[] = [];
  for (const device of await readdir('/proc/sys/net/ipv4/conf')) {
    const matters = device === 'all' || device.startsWith(devicePrefix);
    if (matters && (await isOn(`conf/${device}/rp_filter`))) filteredDevices.push(device);
  }
  const ruleset = await run('nft', '--json', '--terse', 'list', 'ruleset').catch(() => '{"nftables":[]}');
  const isSelinuxEnforcing = (await readFile('/sys/fs/selinux/enforce', 'utf8').catch(() => '')) === '1';
  return {
    ...(hasAppArmor() && { securityModule: 'apparmor' }),
    ...(isSelinuxEnforcing && { securityModule: 'selinux' }),
    isForwarding: await isOn('ip_forward'),
    filteredDevices: filteredDevices.slice(0, 3),
    firewalls: firewallsIn(ruleset),
  };
}

interface NftObject {
  chain?: { family: string; table: string; name: string; hook?: string; policy?: string };
  rule?: { family: string; table: string; chain: string; expr: unknown };
}

/** Pure. `ruleset`: the output of `nft --json list ruleset`. */
export function firewallsIn(ruleset: string): MachineSettings['firewalls'] {
  const { nftables } = JSON.parse(ruleset) as { nftables: NftObject[] };
  const rules = new Map<string, string>();
  for (const { rule } of nftables) {
    if (rule === undefined) continue;
    const key = `${rule.family} ${rule.table} ${rule.chain}`;
    rules.set(key, (rules.get(key) ?? '') + JSON.stringify(rule.expr));
  }
  const drops = (table: string, chain: string, seen = new Set<string>()): boolean => {
    if (seen.has(chain)) return false;
    seen.add(chain);
    const statements = rules.get(`${table} ${chain}`) ?? '';
    const targets = [...statements.matchAll(/"target":"([^"]+)"/g)].map(([, target = '']) => target);
    return /"(drop|reject|REJECT)"/.test(statements) || targets.some((target) => drops(table, target, seen));
  };
  return nftables.flatMap(({ chain }) => {
    if (chain?.hook === undefined || chain.family === 'ip6' || chain.table.startsWith('enxame')) return [];
    const table = `${chain.family} ${chain.table}`;
    return chain.policy === 'drop' || drops(table, chain.name) ? [{ table, hook: chain.hook }] : [];
  });
}
