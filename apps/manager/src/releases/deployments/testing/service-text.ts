/** Reads the services of a story's `deploy` command. */
import type { ServiceSpec } from '#libs/model';
import { imageVolume } from '../../../cluster/leader/testing/agents.js';
import type { ServiceRequestDto } from '../deployments.dto.js';

export const stack = 'shop';
export const digest = `@sha256:${'0'.repeat(64)}`;

/** `web:crash,after=db,rollback`: a name, the tag of its image, and settings. */
export function serviceOf(text: string): ServiceRequestDto {
  const [head = '', ...settings] = text.split(',');
  const [key, tag] = head.split(':');
  const values = (name: string): string[] =>
    settings.flatMap((each) => (each.split('=')[0] === name ? (each.split('=')[1] ?? '') : []));
  const has = (name: string): boolean => values(name).length > 0;
  const spec: ServiceSpec = {
    Name: `${stack}_${key}`,
    Labels: {
      ...(has('manual') && {
        'enxame.rollout': 'blue-green',
        'enxame.rollout.promote': 'manual',
        'enxame.rollout.step-time': '1s',
      }),
      ...(has('canary') && { 'enxame.rollout': 'canary' }),
      ...(has('check') && { 'enxame.check': '/' }),
      ...(has('volume') && { 'enxame.volumes': 'pinned', ...(has('copied') && { 'enxame.standby': '1m' }) }),
      ...(has('pinned') && { 'enxame.volumes': 'pinned' }),
      ...(has('sleeps') && { 'enxame.scale': '0..3' }),
      ...(has('range') && { 'enxame.scale': values('range')[0]! }),
      ...(has('login') && { 'enxame.http.auth': `${stack}_${values('login')[0]}` }),
      ...(has('certificate') && { 'enxame.http.certificate': `${stack}_${values('certificate')[0]}` }),
      ...(has('cron') && { 'enxame.cron': '* * * * *' }),
      ...(has('snapshot') && { 'enxame.snapshot': 'true' }),
      ...(has('site') && {
        'enxame.http': `${values('site')[0] || 'shop'}.example.com`,
        'enxame.http.port': '80',
      }),
      ...(has('path') && { 'enxame.http': `shop.example.com${values('path')[0]}`, 'enxame.http.port': '80' }),
      ...(has('private') && { 'enxame.http.allow': '192.0.2.0/24' }),
      ...(has('public') && { 'enxame.http.allow': 'off', 'enxame.http.auth': 'off' }),
      ...(has('needs') && { 'enxame.depends-on': values('needs').join() }),
    },
    TaskTemplate: {
      ContainerSpec: {
        Image: `demo:${tag}${has('unpinned') ? '' : digest}`,
        ...(has('scratch') && { Mounts: [{ Type: 'volume', Target: '/data' }] }),
        ...(has('volume') && { Mounts: [{ Type: 'volume', Source: `${stack}_data`, Target: '/data' }] }),
        ...(has('bind') && { Mounts: [{ Type: 'bind', Source: '/srv/uploads', Target: '/data' }] }),
        ...(has('proxies') && {
          Configs: values('proxies').map((host) => ({
            ConfigName: `${stack}_to-${host}`,
            File: { Name: host },
          })),
        }),
        Secrets: values('secret').map((name) => ({ SecretName: `${stack}_${name}`, File: { Name: name } })),
      },
      RestartPolicy:
        has('no-restart') || (has('job') && !has('retries'))
          ? { Condition: 'none' }
          : { Condition: has('on-failure') ? 'on-failure' : 'any', Delay: 1e9 },
      Networks: values('network').map((name) => ({ Target: `${stack}_${name}` })),
      ...(has('on') && { Placement: { Constraints: values('on').map((node) => `node.hostname==${node}`) } }),
      ...(has('off') && {
        Placement: { Constraints: values('off').map((node) => `node.hostname!=${node}`) },
      }),
      ...(has('huge') && { Resources: { Reservations: { MemoryBytes: 8 * 2 ** 30 } } }),
    },
    EndpointSpec: { Ports: values('port').map((port) => ({ TargetPort: 80, PublishedPort: Number(port) })) },
    Mode: has('job')
      ? { ReplicatedJob: has('replicas') ? { MaxConcurrent: Number(values('replicas')[0]) } : {} }
      : has('global')
        ? { Global: {} }
        : { Replicated: { Replicas: Number(values('replicas')[0] ?? 1) } },
    ...(has('start-first') && { UpdateConfig: { Order: 'start-first' } }),
    ...(has('back-first') && { RollbackConfig: { Order: 'start-first' } }),
    ...(has('in-turn') && { UpdateConfig: { Order: 'stop-first', Parallelism: 1 } }),
    ...(has('one-by-one') && { UpdateConfig: { Order: 'start-first', Parallelism: 1 } }),
    ...(has('continue') && {
      UpdateConfig: { FailureAction: 'continue', ...(has('in-turn') && { Parallelism: 1 }) },
    }),
    ...(has('rollback') && {
      UpdateConfig: {
        FailureAction: 'rollback',
        ...(has('start-first') && { Order: 'start-first' }),
        ...(has('one-by-one') && { Order: 'start-first', Parallelism: 1 }),
      },
    }),
  };
  if (has('spread')) spec.TaskTemplate.Placement = { ...spec.TaskTemplate.Placement, MaxReplicas: 1 };
  if (has('tolerant')) spec.UpdateConfig = { ...spec.UpdateConfig, MaxFailureRatio: 0.5 };
  if (has('checked')) spec.TaskTemplate.ContainerSpec!.Healthcheck = { Test: ['CMD', 'true'] };
  if (has('hostname')) spec.TaskTemplate.ContainerSpec!.Hostname = values('hostname')[0]!;
  if (has('arg')) spec.TaskTemplate.ContainerSpec!.Args = values('arg');
  if (has('anonymous')) spec.TaskTemplate.ContainerSpec!.Env = [imageVolume + (values('anonymous')[0] ?? '')];
  if (has('exclusive')) {
    spec.Labels!['enxame.volumes.exclusive'] = 'true';
    if (!has('volume')) spec.TaskTemplate.ContainerSpec!.Env = [imageVolume];
    if (!has('job')) spec.UpdateConfig = { Order: 'start-first', ...(has('singly') && { Parallelism: 1 }) };
  }
  return { spec, after: values('after').map((name) => ({ service: `${stack}_${name}` })) };
}

/** The configs for the setting `proxies=HOST`. */
export const proxyConfigsOf = (services: readonly string[]) =>
  Array.from(new Set(services.join(' ').match(/(?<=proxies=)\w+/g)), (host) => ({
    Name: `${stack}_to-${host}`,
    Data: btoa(`location / { proxy_pass http://${host}:8080; }`),
  }));
