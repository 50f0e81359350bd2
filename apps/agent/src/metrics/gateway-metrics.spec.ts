import type { RevisionId, ServiceId } from '#libs/model';
import { expect } from 'chai';
import type { FinishedRequest } from '../traffic/traffic-counter.js';
import { Exposition } from './exposition.js';
import { GatewayMetrics, seriesIdleMs } from './gateway-metrics.js';

const web = { serviceId: 'id' as ServiceId, serviceName: 'web', revisionId: 'r1' as RevisionId };
const request: FinishedRequest = {
  ...web,
  count: 1,
  entrypoint: 'websecure',
  route: 'shop',
  method: 'GET',
  protocol: 'http',
  status: 200,
  latencyMs: 5,
  durationMs: 200,
  requestBytes: 10,
  responseBytes: 100,
};

function scrape(metrics: GatewayMetrics, nowMs = 0): string[] {
  const out = new Exposition();
  metrics.add(out, nowMs);
  return out.bytes().toString().split('\n');
}

describe("the gateway's metrics", () => {
  it('count a record of two requests like two records', () => {
    const [together, apart] = [new GatewayMetrics(), new GatewayMetrics()];
    together.finished({ ...request, count: 2, requestBytes: 20, responseBytes: 200 });
    apart.finished(request);
    apart.finished(request);
    expect(scrape(together)).to.deep.equal(scrape(apart));
  });

  it("have Traefik's names and labels", () => {
    const metrics = new GatewayMetrics();
    metrics.finished(request);
    metrics.finished({ ...request, revisionId: 'r2' as RevisionId });
    metrics.finished({ ...request, route: '', serviceName: undefined, status: 404, method: 'X"1' });
    metrics.retried({ ...web, latencyMs: 1 });
    metrics.open([{ ...web, open: 3 }]);
    const get = 'code="200",method="GET",protocol="http"';
    expect(scrape(metrics)).to.include.members([
      `traefik_entrypoint_requests_total{${get},entrypoint="websecure"} 2`,
      'traefik_entrypoint_requests_total{code="404",method="EXTENSION_METHOD",protocol="http",entrypoint="websecure"} 1',
      `traefik_router_responses_bytes_total{${get},router="shop@swarm",service="web@swarm"} 200`,
      `traefik_service_requests_total{${get},revision="r2",service="web@swarm"} 1`,
      `traefik_service_request_duration_seconds_bucket{${get},revision="r1",service="web@swarm",le="0.1"} 0`,
      `traefik_service_request_duration_seconds_bucket{${get},revision="r1",service="web@swarm",le="0.3"} 1`,
      'traefik_service_open_connections{service="web@swarm"} 3',
      'traefik_service_retries_total{service="web@swarm"} 1',
    ]);
  });

  it('drop the series of an old revision, and keep counting in the others', () => {
    const metrics = new GatewayMetrics();
    const next = { ...request, revisionId: 'r2' as RevisionId };
    metrics.finished(request);
    scrape(metrics);
    metrics.finished(next);
    scrape(metrics, seriesIdleMs + 1);
    metrics.finished(next);
    const totals = scrape(metrics, seriesIdleMs + 2).filter((line) =>
      /^traefik_(router|service)_requests_total/.test(line),
    );
    expect(totals.map((line) => line.replace(/.*protocol="http",/, ''))).to.deep.equal([
      'router="shop@swarm",service="web@swarm"} 3',
      'revision="r2",service="web@swarm"} 2',
    ]);
  });
});
