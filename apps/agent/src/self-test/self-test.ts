/** The node's self-test: it runs containers with the default sandbox, and tests what they can do and reach. */
import {
  describeError,
  EnxameError,
  selfTestSteps,
  type NodeConfig,
  type NodeSelfTest,
  type SelfTestFailure,
  type SelfTestReach,
  type SelfTestResult,
  type SelfTestStep,
  type SelfTestTarget,
} from '#libs/model';
import type { Log } from '#libs/log';
import { containerPrefix } from '#libs/network';
import { hasMemoryController, memoryControllerAdvice } from '#libs/runtime';
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { Neighbour, probePort, runProbe } from './probe.js';
import { readSettings, suspectsOf } from './suspects.js';
import { startSteps, TestContainer } from './test-container.js';

export interface SelfTestOptions {
  config: Pick<NodeConfig, 'stateDir' | 'apiSocket' | 'network' | 'publishAddress'>;
  probePath: string;
  log: Log;
}

interface Run {
  id: string;
  container: TestContainer;
  /** How long a connection may take on this machine. */
  patienceSeconds: number;
  failures: SelfTestFailure[];
  results: Map<SelfTestStep, SelfTestResult>;
  expiry?: NodeJS.Timeout;
}

const patienceSecondsMin = 8;
const patienceSecondsMax = 60;
/** A kept container is removed after this time if its manager never finishes the test. */
const keepMs = 600_000;

export class SelfTest {
  readonly #options: SelfTestOptions;
  /** Holds an empty file for each test whose container, network or image may exist. */
  readonly #directory: string;
  readonly #runs = new Map<string, Run>();

  constructor(options: SelfTestOptions) {
    this.#options = options;
    this.#directory = join(options.config.stateDir, 'self-test');
  }

  /** Removes what tests left behind when the agent was killed. Never rejects. */
  async removeLeftovers(): Promise<void> {
    for (const id of await readdir(this.#directory).catch(() => [])) {
      if (!this.#runs.has(id)) await this.#remove(id);
    }
  }

  /** Runs the self-test. With `keep`, the test container of a successful run stays until `finish`. */
  async run({ keep }: { keep: boolean }): Promise<NodeSelfTest> {
    const id = randomBytes(6).toString('hex');
    const run: Run = {
      id,
      container: this.#container(id),
      patienceSeconds: patienceSecondsMin,
      failures: [],
      results: new Map(),
    };
    this.#runs.set(id, run);
    try {
      const port = await this.#startContainer(run);
      if (port !== undefined) {
        await this.#testStart(run);
        await this.#testNetwork(run, port);
      }
      const { failures, results } = run;
      const steps = selfTestSteps.map(
        (step): SelfTestResult =>
          results.get(step) ?? { step, result: 'not-tested', reason: 'an earlier step failed' },
      );
      if (port === undefined || !keep || failures.length > 0) return { failures, steps };
      run.expiry = setTimeout(() => void this.finish(id), keepMs).unref();
      return { failures, steps, kept: { id, port } };
    } finally {
      if (run.expiry === undefined) await this.finish(id);
    }
  }

  async reach(id: string, target: SelfTestTarget): Promise<SelfTestReach> {
    const run = this.#runs.get(id);
    if (run === undefined) throw new EnxameError('not-found', `self-test ${id} is not running on this node`);
    const args = ['connect', target.address, `${target.port}`, target.id, `${run.patienceSeconds}`];
    // The container's network has only IPv4.
    const connection = isIPv6(target.address)
      ? runProbe(this.#options.probePath, args)
      : run.container.probe(...args);
    return connection.then(
      () => ({}),
      (error: unknown) => ({ error: describeError(error) }),
    );
  }

  async finish(id: string): Promise<void> {
    const run = this.#runs.get(id);
    if (run === undefined) return;
    clearTimeout(run.expiry);
    await this.#remove(id);
    this.#runs.delete(id);
  }

  /** Returns the published port, or undefined if a step failed. */
  async #startContainer(run: Run): Promise<number | undefined> {
    const { id, container } = run;
    const startedAtMs = performance.now();
    let port: number | undefined;
    const steps: [SelfTestStep, () => Promise<unknown>][] = [
      ['image', () => this.#record(id).then(() => container.createImage())],
      ['network', () => container.createNetwork()],
      // Publish on all addresses, because the neighbour could not reach a node's default publish address.
      [
        'start',
        async () => (port = await container.start(this.#options.config.publishAddress ? '0.0.0.0' : '')),
      ],
      ['exec', () => container.probe('connect', '127.0.0.1', probePort, id, patienceSecondsMax)],
    ];
    for (const [step, work] of steps) if (!(await this.#attempt(run, step, work))) return undefined;
    // A machine that was slow so far gets more time.
    const seconds = Math.ceil((3 * (performance.now() - startedAtMs)) / 1000);
    run.patienceSeconds = Math.min(Math.max(seconds, patienceSecondsMin), patienceSecondsMax);
    return port;
  }

  async #testStart(run: Run): Promise<void> {
    for (const step of startSteps) {
      if (step === 'memory-limit' && !hasMemoryController()) {
        const reason = `the kernel has no memory controller, so limits are ignored; ${memoryControllerAdvice}`;
        run.results.set(step, { step, result: 'not-tested', reason });
      } else await this.#attempt(run, step, () => run.container.runStep(step, patienceSecondsMax));
    }
  }

  async #testNetwork(run: Run, port: number): Promise<void> {
    const { id, container, patienceSeconds } = run;
    const neighbour = new Neighbour(this.#options.probePath);
    try {
      if (!(await this.#attempt(run, 'network', () => neighbour.start(id)))) return;
      await Promise.all([
        this.#attempt(run, 'dns', () => container.probe('resolve', container.name, patienceSeconds)),
        this.#attempt(run, 'outgoing', () =>
          container.probe('connect', neighbour.address, probePort, id, patienceSeconds),
        ),
        this.#attempt(run, 'published-port', () => neighbour.connect(port, id, patienceSeconds)),
        this.#attempt(run, 'vxlan', () => neighbour.createVxlanDevice()),
      ]);
    } finally {
      await neighbour.stop();
    }
  }

  async #attempt(run: Run, step: SelfTestStep, work: () => Promise<unknown>): Promise<boolean> {
    try {
      await work();
      run.results.set(step, { step, result: 'passed' });
      return true;
    } catch (cause) {
      run.results.set(step, { step, result: 'failed' });
      const error = describeError(cause);
      const settings = await readSettings(containerPrefix(this.#options.config.network.tag));
      run.failures.push({
        step,
        error,
        suspects: suspectsOf(step, error, settings, this.#options.config.stateDir),
      });
      return false;
    }
  }

  async #record(id: string): Promise<void> {
    await mkdir(this.#directory, { recursive: true });
    await writeFile(join(this.#directory, id), '', { flush: true });
  }

  async #remove(id: string): Promise<void> {
    try {
      await this.#container(id).remove();
      await rm(join(this.#directory, id), { force: true });
    } catch (error) {
      this.#options.log('warn', 'cannot clean up after a self-test; will retry when the agent next starts', {
        error,
      });
    }
  }

  #container(id: string): TestContainer {
    return new TestContainer(id, {
      socket: this.#options.config.apiSocket,
      probePath: this.#options.probePath,
    });
  }
}
