/**
 * Debian's Prometheus discovers and scrapes a cluster's nodes and tasks, configured as in its own guide to Docker
 * Swarm.
 */
import { expect } from 'chai';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, TestCluster } from '../harness/cluster.js';

const port = 19_090;

const shipped = join(fileURLToPath(new URL('../../..', import.meta.url)), 'deploy/monitoring');

/**
 * The configuration that Enxame ships, plus the one from https://prometheus.io/docs/guides/dockerswarm. Only the
 * socket, the paths and the intervals are changed.
 */
const configuration = (socket: string): string => `${readFileSync(join(shipped, 'prometheus.yml'), 'utf8')
  .replaceAll('unix:///var/run/docker.sock', `unix://${socket}`)
  .replaceAll(/_interval: 15s/g, '_interval: 1s')
  .replace('alerts.yml', join(shipped, 'alerts.yml'))}
  - job_name: docker
    dockerswarm_sd_configs: [{ host: 'unix://${socket}', role: nodes, refresh_interval: 1s }]
    relabel_configs:
      - { source_labels: [__meta_dockerswarm_node_address], target_label: __address__, replacement: '$1:9323' }
      - { source_labels: [__meta_dockerswarm_node_hostname], target_label: instance }
  - job_name: dockerswarm
    dockerswarm_sd_configs: [{ host: 'unix://${socket}', role: tasks, refresh_interval: 1s }]
    relabel_configs:
      - { source_labels: [__meta_dockerswarm_task_desired_state], regex: running, action: keep }
      - { source_labels: [__meta_dockerswarm_service_label_prometheus_job], regex: .+, action: keep }
      - { source_labels: [__meta_dockerswarm_service_label_prometheus_job], target_label: job }
`;

interface Sample {
  metric: Record<string, string>;
  value: [number, string];
}

interface Rule {
  name: string;
  query: string;
  health: string;
  lastError?: string;
}

interface Panel {
  title: string;
  targets: { expr: string }[];
}

async function ask<T>(path: string): Promise<T> {
  const answer = await fetch(`http://127.0.0.1:${port}/api/v1/${path}`);
  return ((await answer.json()) as { data: T }).data;
}

const query = async (words: string): Promise<Sample[]> =>
  (await ask<{ result: Sample[] }>(`query?query=${encodeURIComponent(words)}`)).result;

describe('Prometheus', function () {
  this.timeout(120_000);
  const cluster = new TestCluster('e2e-metrics', 1);
  const folder = mkdtempSync(join(tmpdir(), 'enxame-prometheus-'));
  let prometheus: ChildProcess | undefined;

  before(async function () {
    if (!hasProgram('prometheus')) {
      console.log('      skipped: no prometheus (set-up for tests brings it)');
      this.skip();
    }
    await cluster.up();
    await cluster.loadDemo();
    const service = ['--mode', 'global', '--publish', '8093:8080', '--label', 'prometheus-job=shop'];
    const limits = ['--limit-memory', '50M', '--limit-cpu', '0.5'];
    await cluster.docker([
      'service',
      'create',
      '--detach',
      '--name',
      'web',
      ...service,
      ...limits,
      'enxame/demo:1',
    ]);
    await cluster.allRunning('web', 2);
    const file = join(folder, 'prometheus.yml');
    writeFileSync(file, configuration(cluster.socket));
    const places = [`--config.file=${file}`, `--storage.tsdb.path=${folder}/data`];
    prometheus = spawn('prometheus', [...places, `--web.listen-address=127.0.0.1:${port}`], {
      stdio: 'ignore',
    });
  });
  after(async () => {
    if (prometheus !== undefined && prometheus.exitCode === null) {
      const gone = once(prometheus, 'exit');
      prometheus.kill();
      await gone;
    }
    await cluster.end();
    rmSync(folder, { recursive: true, force: true });
  });

  /** Waits until the query has `count` results, and returns their values keyed by the label `by`. */
  function valuesOf(words: string, by: string, count: number): Promise<Record<string, number>> {
    return eventually(words, 60_000, async () => {
      const result = await query(words);
      if (result.length !== count) return undefined;
      return Object.fromEntries(result.map(({ metric, value }) => [metric[by] ?? '', Number(value[1])]));
    });
  }

  it('scrapes every node of the cluster', async () => {
    expect(await valuesOf('up{job="docker"} == 1', 'instance', 2)).to.deep.equal({
      'node-1': 1,
      'node-2': 1,
    });
    const leaders = await valuesOf('swarm_manager_leader{job="docker"}', 'instance', 1);
    expect(leaders).to.deep.equal({ 'node-1': 1 });
  });

  it('finds tasks by the label of their service', async () => {
    const found = await valuesOf('up{job="shop"}', 'instance', 2);
    // Prometheus uses the published port even when it scrapes the container's own address.
    for (const instance of Object.keys(found)) expect(instance).to.match(/^10\.\d+\.\d+\.\d+:8093$/);
  });

  it('has the health check and latency metrics that dashboards query', async () => {
    const checks = await valuesOf('engine_daemon_health_checks_total{job="docker"} > 0', 'instance', 2);
    expect(Object.keys(checks).sort()).to.deep.equal(['node-1', 'node-2']);
    const slowest =
      'histogram_quantile(0.99, sum by (le, instance) (swarm_raft_transaction_latency_seconds_bucket))';
    expect((await valuesOf(`${slowest} > 0`, 'instance', 1))['node-1']).to.be.lessThan(10);
    await valuesOf('swarm_dispatcher_scheduling_delay_seconds_count{job="docker"} >= 2', 'instance', 1);
  });

  it('has data for every panel of the shipped dashboard, and for every metric in its alerts', async () => {
    const { panels } = JSON.parse(readFileSync(join(shipped, 'grafana/cluster.json'), 'utf8')) as {
      panels: Panel[];
    };
    const { groups } = await eventually('the alerts', 30_000, async () => {
      const known = await ask<{ groups: { rules: Rule[] }[] }>('rules');
      return known.groups.some(({ rules }) => rules.some(({ health }) => health === 'unknown'))
        ? undefined
        : known;
    });
    const rules = groups.flatMap((group) => group.rules);
    expect(rules.filter(({ health }) => health !== 'ok')).to.deep.equal([]);
    expect(rules.length).to.be.greaterThan(0);
    const asked = [
      ...panels.flatMap(({ targets }) => targets.map(({ expr }) => expr)),
      // An alert's query is empty while all is well, so check that the metrics in it exist.
      ...rules.flatMap(
        (rule) =>
          rule.query.match(/\b(up|enxame_problems|(swarm|node|container|enxame_service)_\w+)(\{[^}]*\})?/g) ??
          [],
      ),
    ];
    const isEmpty = async (words: string): Promise<boolean> =>
      (await query(words)).every(({ value }) => value[1] === 'NaN');
    let empty: string[] = asked;
    await eventually('data for all of them', 30_000, async () => {
      const answers = await Promise.all(empty.map(isEmpty));
      empty = empty.filter((_, place) => answers[place]);
      return empty.length === 0 || undefined;
    }).catch(() => undefined);
    expect(empty).to.deep.equal([]);
  });
});

function hasProgram(name: string): boolean {
  try {
    execFileSync('sh', ['-c', 'command -v "$0"', name]);
    return true;
  } catch {
    return false;
  }
}
