/** Measures how long a new route takes to answer, and how long a gateway takes to recover from `kill -9`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, type TestCluster } from '../../harness/cluster.js';
import { GatewayClient } from '../../harness/gateway.js';
import { spread, summarize } from '../figures.js';

interface Options {
  /** A running service. `host` is its host name in `enxame.http`. */
  service: string;
  host: string;
  /** The nodes that run a gateway. */
  nodes: readonly number[];
  rounds: number;
}

interface Inspected {
  Version: { Index: number };
  Spec: { Labels: Record<string, string> };
}

/** Longer than the pause between two reloads. */
const restMs = 2_000;

export async function printRecoveryTimes(
  cluster: TestCluster,
  { service, host, nodes, rounds }: Options,
): Promise<void> {
  const gateway = new GatewayClient(cluster);
  const answers = (name: string): Promise<unknown> =>
    Promise.all(nodes.map((node) => gateway.until(`https://${name}/`, 200, { node })));
  const timeLabels = async (labels: Record<string, string>, name: string): Promise<number> => {
    await sleep(restMs);
    const { body } = await cluster.ask<Inspected>(1, 'GET', `/services/${service}`);
    const spec = { ...body.Spec, Labels: { ...body.Spec.Labels, ...labels } };
    const startedAtMs = performance.now();
    await cluster.ask(1, 'POST', `/services/${service}/update?version=${body.Version.Index}`, { body: spec });
    await answers(name);
    return performance.now() - startedAtMs;
  };
  await cluster.ask(1, 'PATCH', '/enxame/v1/gateway', { body: { traefikLabels: true } });
  const times = { name: [] as number[], route: [] as number[], restart: [] as number[] };
  for (let round = 0; round < rounds; round++) {
    const [name, router] = [
      `name${round}-${performance.now() | 0}.localhost`,
      `new${round}-${performance.now() | 0}`,
    ];
    times.name.push(await timeLabels({ 'enxame.http': `${host},${name}` }, name));
    const labels = {
      'traefik.enable': 'true',
      [`traefik.http.routers.${router}.rule`]: `Host(\`${router}.localhost\`)`,
      [`traefik.http.routers.${router}.tls`]: 'true',
    };
    times.route.push(await timeLabels(labels, `${router}.localhost`));
    await sleep(restMs);
    const node = nodes.at(-1)!;
    const { master } = gateway.processes(node);
    const killedAtMs = performance.now();
    process.kill(-master, 'SIGKILL');
    await eventually('another HAProxy', 60_000, async () => gateway.processes(node).master !== master);
    await gateway.until(`https://${host}/`, 200, { node });
    times.restart.push(performance.now() - killedAtMs);
  }
  console.log('\nMilliseconds until HTTPS answers');
  console.log(`  a new name of a route (no reload)  ${spread(summarize(times.name))}`);
  console.log(`  a new route (reload; aim: 500)     ${spread(summarize(times.route))}`);
  console.log(`  after kill -9 (aim: 1000)          ${spread(summarize(times.restart))}`);
}
