/** A service's `ContainerSpec`. For the keys that `docker stack deploy` handles, the result equals what it sends. */
import { hookAssignment, type ContainerSpec, type HealthConfig } from '#libs/model';
import { byText, compact, unlessEmpty, type Field } from './field.js';
import { hostSettingsOf } from './host-config.js';
import { filesOf, type MountContext } from './mounts.js';
import { environmentOf, hookEnvironmentOf } from './variables.js';
import { type Resources } from './resources.js';

export function containerOf(service: Field, image: string, context: MountContext): ContainerSpec {
  const { labels, privileges } = hostSettingsOf(service, context.resources.project);
  return compact({
    Image: image,
    Labels: context.resources.labels(labels),
    Command: entrypointOf(service.get('entrypoint')),
    Args: service.get('command').texts(),
    Hostname: service.get('hostname').text(),
    Env: [
      ...environmentOf(service.get('environment'), context.resources),
      ...hookVariablesOf(service, context.resources),
    ].sort(),
    Dir: service.get('working_dir').text(),
    User: service.get('user').text(),
    Groups: service.get('group_add').texts(),
    Privileges: privileges,
    Init: service.get('init').flag(),
    StopSignal: service.get('stop_signal').text(),
    StopGracePeriod: service.get('stop_grace_period').nanoseconds(),
    TTY: service.get('tty').flag() || undefined,
    OpenStdin: service.get('stdin_open').flag() || undefined,
    ReadOnly: service.get('read_only').flag() || undefined,
    Healthcheck: healthcheckOf(service.get('healthcheck')),
    Hosts: service.get('extra_hosts').children().flatMap(hostsLinesOf),
    DNSConfig: unlessEmpty({
      Nameservers: service.get('dns').texts(),
      Search: service.get('dns_search').texts(),
      Options: service.get('dns_opt').texts(),
    }),
    Isolation: service.get('isolation').text(),
    Sysctls: unlessEmpty(service.get('sysctls').mapping()),
    OomScoreAdj: service.get('oom_score_adj').integer(-1_000, 1_000) || undefined,
    Ulimits: service
      .get('ulimits')
      .children()
      .map((limit) => ({
        Name: limit.key,
        Soft: limit.get('soft').integer(-1) ?? 0,
        Hard: limit.get('hard').integer(-1) ?? 0,
      }))
      .sort(byText(({ Name }) => Name)),
    ...capabilitiesOf(service),
    ...filesOf(service, context),
  });
}

function hookVariablesOf(service: Field, resources: Resources): string[] {
  return (
    [
      ['postStart', 'post_start'],
      ['preStop', 'pre_stop'],
    ] as const
  ).flatMap(([stage, key]) => {
    const hooks = service
      .get(key)
      .children()
      .map((hook) => {
        if (hook.get('command').texts().length === 0) hook.fail('"command" is required');
        return compact({
          command: hook.get('command').texts(),
          user: hook.get('user').text(),
          workingDir: hook.get('working_dir').text(),
          environment: hookEnvironmentOf(hook.get('environment'), resources),
          privileged: hook.get('privileged').flag() || undefined,
        });
      });
    return hooks.length === 0 ? [] : hookAssignment(stage, hooks);
  });
}

function healthcheckOf(field: Field): HealthConfig | undefined {
  if (!field.isSet) return undefined;
  if (field.get('disable').flag()) {
    field.skip();
    return { Test: ['NONE'] };
  }
  const Test = field.get('test').texts();
  if (!['CMD', 'CMD-SHELL', 'NONE', undefined].includes(Test[0]))
    field.get('test').warn('the health check will not run: the list must start with CMD, CMD-SHELL or NONE');
  return compact({
    Test,
    Interval: field.get('interval').nanoseconds() || undefined,
    Timeout: field.get('timeout').nanoseconds() || undefined,
    StartPeriod: field.get('start_period').nanoseconds() || undefined,
    StartInterval: field.get('start_interval').nanoseconds() || undefined,
    Retries: field.get('retries').integer() || undefined,
  });
}

/** In Docker's API, an empty list keeps the image's entrypoint, and a list of one empty string clears it. */
function entrypointOf(field: Field): string[] {
  return field.isSet && field.texts().length === 0 ? [''] : field.texts();
}

function hostsLinesOf(field: Field): string[] {
  const [, host, addresses = ''] =
    /^([^=]*)=(.*)$/s.exec(field.required()) ?? field.fail('expected HOST=ADDRESS');
  return addresses.split(',').map((address) => `${address.trim().replace(/^\[|\]$/g, '')} ${host}`);
}

function capabilitiesOf(service: Field): Pick<ContainerSpec, 'CapabilityAdd' | 'CapabilityDrop'> {
  const read = (key: string): string[] => {
    const names = service
      .get(key)
      .texts()
      .map((name) => name.trim().toUpperCase());
    return names.includes('ALL')
      ? ['ALL']
      : [...new Set(names.map((name) => name.replace(/^(CAP_)?/, 'CAP_')))].sort();
  };
  const added = read('cap_add');
  return { CapabilityAdd: added, CapabilityDrop: read('cap_drop').filter((name) => !added.includes(name)) };
}
