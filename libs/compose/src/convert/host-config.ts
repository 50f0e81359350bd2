/** Settings that a service spec has no field for. They reach the node in the container label `com.enxame.host-config`. */
import { hostConfigLabel, type Privileges } from '#libs/model';
import { resolve } from 'node:path';
import type { Project } from '../load/project.js';
import { unlessEmpty, type Field } from './field.js';
import { devicesOf } from './devices.js';

/** The container's own labels and privileges, with those settings added. */
export function hostSettingsOf(
  service: Field,
  project: Project,
): { labels: Record<string, string>; privileges: Privileges } {
  const labels = service.get('labels').mapping();
  const { privileges, others } = securityOptionsOf(service.get('security_opt'), project);
  const { Devices, DeviceRequests } = devicesOf(service);
  const settings = unlessEmpty({
    Privileged: service.get('privileged').flag() || undefined,
    Devices,
    DeviceRequests,
    DeviceCgroupRules: service.get('device_cgroup_rules').texts(),
    ShmSize: service.get('shm_size').bytes(),
    PidMode: namespaceOf(service.get('pid')),
    IpcMode: namespaceOf(service.get('ipc')),
    UTSMode: service.get('uts').text(),
    UsernsMode: service.get('userns_mode').text(),
    CgroupnsMode: service.get('cgroup').oneOf('host', 'private'),
    CgroupParent: service.get('cgroup_parent').text(),
    CpuShares: service.get('cpu_shares').integer(),
    CpuQuota: service.get('cpu_quota').integer(-1),
    CpuPeriod: service.get('cpu_period').integer(),
    CpusetCpus: service.get('cpuset').text(),
    OomKillDisable: service.get('oom_kill_disable').flag() || undefined,
    Runtime: service.get('runtime').text(),
    Annotations: unlessEmpty(service.get('annotations').mapping()),
    SecurityOpt: others,
    Umask: service.get('umask').fileMode(),
    ...blockLimitsOf(service.get('blkio_config')),
  });
  if (settings !== undefined)
    labels[hostConfigLabel] = JSON.stringify({
      ...settings,
      ...ownSettings(service.get('labels').get(hostConfigLabel)),
    });
  return { labels, privileges };
}

function ownSettings(label: Field): object {
  try {
    return JSON.parse(label.text() ?? '{}') as object;
  } catch {
    return label.fail('expected a JSON object');
  }
}

function blockLimitsOf(limits: Field): object {
  const rates = (key: string): object[] =>
    limits
      .get(key)
      .children()
      .map((each) => ({ Path: each.get('path').required(), Rate: each.get('rate').bytes() }));
  return {
    BlkioWeight: limits.get('weight').integer(10, 1_000),
    BlkioWeightDevice: limits
      .get('weight_device')
      .children()
      .map((each) => ({ Path: each.get('path').required(), Weight: each.get('weight').integer(10, 1_000) })),
    BlkioDeviceReadBps: rates('device_read_bps'),
    BlkioDeviceReadIOps: rates('device_read_iops'),
    BlkioDeviceWriteBps: rates('device_write_bps'),
    BlkioDeviceWriteIOps: rates('device_write_iops'),
  };
}

/** The value of `pid`, `ipc` or `network_mode`. */
export function namespaceOf(field: Field): string | undefined {
  if (/^(service|container):/.test(field.text() ?? ''))
    field.fail(
      "a task cannot share another container's namespace, because the two containers may run on different nodes. Run both programs in one image, or reach the other service over a network, as with a VPN's HTTP proxy",
    );
  return field.text();
}

function securityOptionsOf(
  list: Field,
  { sources, directory }: Project,
): { privileges: Privileges; others: string[] } {
  const privileges: Privileges = { CredentialSpec: null, SELinuxContext: null, NoNewPrivileges: false };
  const others: string[] = [];
  for (const option of list.children()) {
    const [, name, value = 'true'] = /^([^=:]*)(?:[=:](.*))?$/s.exec(option.required()) ?? [];
    if (name === 'no-new-privileges') privileges.NoNewPrivileges = value !== 'false';
    else if (name === 'seccomp' && value !== 'unconfined' && value !== 'builtin') {
      const profile = sources.text(resolve(directory, value), option.at);
      privileges.Seccomp = { Mode: 'custom', Profile: Buffer.from(profile).toString('base64') };
    } else others.push(`${name}=${value}`);
  }
  return { privileges, others };
}
