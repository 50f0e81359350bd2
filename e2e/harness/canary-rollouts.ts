/** Services with a gateway route under a steady rate of GET requests, and their rollouts. */
import type { Operations } from '#libs/api-client';
import type { ServiceSpec } from '#libs/model';
import { Agent, get } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, type TestCluster } from './cluster.js';
import { GatewayClient } from './gateway.js';

export type Rollout = Operations['getRollout']['response'];

export function rolloutReaches(
  cluster: TestCluster,
  service: string,
  ...states: Rollout['state'][]
): Promise<Rollout> {
  return eventually(`the rollout of ${service} is ${states.join(' or ')}`, 170_000, async () => {
    const { body } = await cluster.ask<Rollout>(1, 'GET', `/enxame/v1/services/${service}/rollout`);
    return states.includes(body.state) ? body : undefined;
  });
}

/** The demo as a service with `enxame.rollout`, at `http://NAME.localhost`. */
export class CanaryService {
  readonly host: string;
  #updates = 0;

  /** `settings` are the `enxame.rollout.*` labels without that prefix. */
  constructor(
    readonly cluster: TestCluster,
    readonly name: string,
    readonly options: { replicas: number; strategy?: string; settings?: Record<string, string> },
  ) {
    this.host = `${name}.localhost`;
  }

  async create(): Promise<this> {
    await this.#post('/services/create', []);
    await this.cluster.allRunning(this.name, this.options.replicas, 60_000);
    await new GatewayClient(this.cluster).until(`http://${this.host}/healthz`);
    return this;
  }

  /** Starts a rollout. The demo's `version` is the number of updates so far. */
  async update(...variables: string[]): Promise<void> {
    const path = `/services/${this.name}`;
    const { body } = await this.cluster.ask<{ Version: { Index: number } }>(1, 'GET', path);
    this.#updates++;
    await this.#post(`${path}/update?version=${body.Version.Index}`, variables);
  }

  ended(): Promise<Rollout> {
    return rolloutReaches(this.cluster, this.name, 'completed', 'rolled-back');
  }

  /** Sends requests to all nodes in turn, without cookies, until the returned function is called. A random share asks for a 500. */
  load(requestsPerSecond: number, errorShare = 0): () => Promise<{ sent: number; failures: string[] }> {
    const addresses = new GatewayClient(this.cluster).nodes.map((node) => this.cluster.addressOf(node));
    const agent = new Agent({ keepAlive: true });
    const answers: Promise<string | undefined>[] = [];
    const stop = new AbortController();
    const send = (host: string | undefined) =>
      new Promise<string | undefined>((resolve) => {
        const fail = (why: string): void => resolve(`${new Date().toISOString()} ${host}: ${why}`);
        const path = Math.random() < errorShare ? '/json?status=500' : '/json';
        const options = { host, path, headers: { host: this.host }, agent };
        get({ ...options, signal: AbortSignal.timeout(30_000) }, (response) =>
          response.resume().on('close', () => {
            if (response.complete && response.statusCode === 200) resolve(undefined);
            else fail(`status ${response.statusCode}`);
          }),
        ).on('error', (error) => fail(error.message));
      });
    const sending = (async () => {
      for (const startMs = performance.now(); !stop.signal.aborted; await sleep(10)) {
        const due = ((performance.now() - startMs) * requestsPerSecond) / 1000;
        while (answers.length <= due) answers.push(send(addresses[answers.length % addresses.length]));
      }
    })();
    return async () => {
      stop.abort();
      await sending;
      const results = await Promise.all(answers);
      agent.destroy();
      return { sent: results.length, failures: results.flatMap((failure) => failure ?? []) };
    };
  }

  async #post(path: string, variables: string[]): Promise<void> {
    const { replicas, strategy = 'canary', settings = {} } = this.options;
    const spec: ServiceSpec = {
      Name: this.name,
      Labels: {
        'enxame.http': this.host,
        'enxame.http.redirect': 'false',
        'enxame.rollout': strategy,
        ...Object.fromEntries(
          Object.entries(settings).map(([key, value]) => [`enxame.rollout.${key}`, value]),
        ),
      },
      Mode: { Replicated: { Replicas: replicas } },
      TaskTemplate: {
        ContainerSpec: { Image: 'enxame/demo:1', Env: [`DEMO_VERSION=${this.#updates}`, ...variables] },
      },
      UpdateConfig: { Monitor: 1e9 },
    };
    const { status, body } = await this.cluster.ask(1, 'POST', path, { body: spec });
    if (status >= 300) throw new Error(`${path}: ${JSON.stringify(body)}`);
  }
}
