/**
 * Resolves a tag at its registry when there is an image to fall back on, without letting an unresponsive registry delay
 * every task start.
 */
import { EnxameError, type Digest, type RegistryAuth } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { canonicalString, familiarString, type Reference } from '../reference/reference.js';
import { clientFor, type RegistryContext } from '../registry/context.js';
import { fromMirrorsFirst } from '../registry/mirrors.js';

const patienceMsDefault = 5_000;
const requestMsMax = 30_000;
/** A registry that fails faster than this is simply asked again at the next start. */
const cheapFailureMsMax = 1_000;
const retryPauseMs = 2_000;
/**
 * After this long, background polling stops and the next task start waits again, so that an unused registry is not
 * polled forever.
 */
const silenceMsMax = 10 * 60_000;

interface Outcome {
  digest?: Digest;
  /** The request failed without an answer, and slowly. */
  isSilent: boolean;
}

export class RegistryProbe {
  readonly #context: RegistryContext;
  readonly #closing = new AbortController();
  readonly #running = new Map<string, Promise<Outcome>>();
  /** Unresponsive registries. Task starts skip them until a background request gets an answer. */
  readonly #silent = new Set<string>();
  /** Duration of each registry's last answer: a slow one gets more time. */
  readonly #tookMs = new Map<string, number>();

  constructor(context: RegistryContext) {
    this.#context = context;
  }

  /** Returns undefined if the registry lacks the tag, refuses the request or does not answer in time. Never rejects. */
  async digestOf(reference: Reference, auth: RegistryAuth | undefined): Promise<Digest | undefined> {
    const { domain } = reference;
    if (this.#silent.has(domain)) return undefined;
    const { probeWaitMs = patienceMsDefault } = this.#context.options;
    const asking = this.#shared(reference, auth);
    const patienceMs = Math.max(probeWaitMs, 2 * (this.#tookMs.get(domain) ?? 0));
    const outcome = await Promise.race([asking, sleep(patienceMs, undefined, { ref: false })]);
    if (outcome?.isSilent !== false) void this.#watch(reference, auth, asking);
    return outcome?.digest;
  }

  close(): void {
    this.#closing.abort();
  }

  async #watch(reference: Reference, auth: RegistryAuth | undefined, first: Promise<Outcome>): Promise<void> {
    const { domain } = reference;
    if (this.#silent.has(domain)) return;
    this.#silent.add(domain);
    this.#context.log(
      `registry ${domain} is not responding; until it is back, this node uses the images that the cluster already has`,
      new EnxameError('unavailable', `no response to the request for ${familiarString(reference)}`),
    );
    const untilMs = performance.now() + silenceMsMax;
    let { isSilent } = await first;
    while (isSilent && performance.now() < untilMs && !this.#closing.signal.aborted) {
      await sleep(retryPauseMs, undefined, { ref: false });
      ({ isSilent } = await this.#shared(reference, auth));
    }
    this.#silent.delete(domain);
  }

  /** Replicas that start together share one request. */
  #shared(reference: Reference, auth: RegistryAuth | undefined): Promise<Outcome> {
    const key = JSON.stringify([canonicalString(reference), auth]);
    const asking =
      this.#running.get(key) ?? this.#ask(reference, auth).finally(() => this.#running.delete(key));
    this.#running.set(key, asking);
    return asking;
  }

  async #ask(reference: Reference, auth: RegistryAuth | undefined): Promise<Outcome> {
    const context = this.#context;
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), requestMsMax).unref();
    const signal = AbortSignal.any([this.#closing.signal, deadline.signal]);
    const startMs = performance.now();
    try {
      const options = { attemptsMax: 2, reference, auth, signal };
      const digest = await fromMirrorsFirst(
        context,
        reference,
        (endpoint) => clientFor(context, endpoint, options).manifestDigest(reference.tag ?? 'latest'),
        signal,
      );
      this.#tookMs.set(reference.domain, performance.now() - startMs);
      return { digest, isSilent: false };
    } catch (error) {
      const isAnswer = error instanceof EnxameError && error.code !== 'unavailable' && !signal.aborted;
      return { isSilent: !isAnswer && performance.now() - startMs > cheapFailureMsMax };
    } finally {
      clearTimeout(timer);
    }
  }
}
