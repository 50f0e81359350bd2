/** The leader's facts as Prometheus gauges. Pure. */
import { targetFor } from '#libs/gateway';
import { isWanted, memoized, type ClusterView, type Gauge, type ServiceId } from '#libs/model';
import { runsOf } from '#libs/orchestrator';
import type { Problem, ServiceFacts } from '#libs/status';
import { X509Certificate } from 'node:crypto';
import { certificateTable, type Certificate } from '../../traffic/certificates/certificate-tables.js';
import { routesIn } from '../../traffic/gateway/cluster-routes.js';
import { gatewayEndpoints } from '../../traffic/gateway/gateway-endpoints.js';
import type { RestartsDto } from './status.dto.js';

const serversPerServiceMax = 100;

/** Messages are not used as labels, because they change often and may quote a container's output. */
export function* problemGauges(problems: readonly Problem[]): Generator<Gauge> {
  yield ['enxame_problems', {}, problems.length];
  for (const { key, check, object, stack = '', causeKey = '', isPlanned } of problems)
    yield ['enxame_problem', { key, check, ...object, stack, cause: isPlanned ? 'reboot' : causeKey }, 1];
}

export function* serviceGauges(
  view: ClusterView,
  services: ReadonlyMap<ServiceId, ServiceFacts>,
  restarts: readonly RestartsDto[],
): Generator<Gauge> {
  const crashes = new Map(restarts.map((each) => [each.service, each]));
  for (const [id, { name, stack = '', running, wanted, isJob, health }] of services) {
    const labels = { service: name, stack };
    if (health?.isScheduled) {
      const runs = runsOf(view, id);
      const success = runs.findLastIndex(({ state }) => state === 'succeeded');
      yield ['enxame_job_last_success_timestamp_seconds', labels, (runs[success]?.updatedAtMs ?? 0) / 1000];
      for (const state of ['failed', 'skipped'])
        yield [
          'enxame_job_runs_since_success',
          { ...labels, state },
          runs.slice(success + 1).filter((run) => run.state === state).length,
        ];
    }
    if (isJob) continue;
    yield ['enxame_service_replicas_running', labels, running];
    yield ['enxame_service_replicas_desired', labels, wanted];
    yield ['enxame_service_crashes_24h', labels, crashes.get(name)?.count ?? 0];
    yield ['enxame_service_out_of_memory_24h', labels, crashes.get(name)?.outOfMemory ?? 0];
    yield [
      'enxame_service_rolled_back',
      labels,
      Number(view.services.get(id)?.updateStatus?.state.startsWith('rollback') === true),
    ];
  }
}

const certificateLabels = memoized(({ pem, subjects }: Readonly<Certificate>) => {
  const { subject = '', serialNumber } = new X509Certificate(pem);
  const serial = BigInt(`0x${serialNumber.replace('-', '')}`).toString();
  return { cn: /^CN=(.*)$/m.exec(subject)?.[1] ?? '', sans: subjects.toSorted().join(','), serial };
});

/**
 * Uses Traefik's metric names. A service that should have a task but has none is reported as one server that is down.
 */
export function* gatewayGauges(view: ClusterView): Generator<Gauge> {
  for (const certificate of certificateTable.rows(view).all())
    if (certificate.names.length > 0)
      yield [
        'traefik_tls_certs_not_after',
        certificateLabels(certificate),
        Math.floor(certificate.notAfterMs / 1000),
      ];
  const routes = routesIn(view);
  for (const { id, spec } of view.services.all()) {
    const target = routes
      .get(id)
      ?.statuses.find(({ state, target }) => state !== 'refused' && target?.serviceId === id)?.target;
    if (target === undefined) continue;
    const urls = gatewayEndpoints(view, id)
      .slice(0, serversPerServiceMax)
      .flatMap((endpoint) => {
        const { protocol, port = endpoint.exposedPort } = targetFor(target, endpoint);
        return port === undefined ? [] : `${protocol}://${endpoint.address}:${port}`;
      });
    const service = `${spec.Name}@swarm`;
    for (const url of new Set(urls)) yield ['traefik_service_server_up', { service, url }, 1];
    if (urls.length === 0 && view.tasksOfService(id).some(isWanted))
      yield ['traefik_service_server_up', { service, url: '' }, 0];
  }
}
