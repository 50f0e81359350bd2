/** Decides from the recent requests of one route whether it is failing. Pure. */

const stepMs = 5_000;
/** The window is half a minute. On a quiet route it grows until it has enough requests. */
export const requestWindow = { minMs: 30_000, maxMs: 15 * 60_000, requestsMin: 10 };
/** Errors must persist for a while, so that a single burst, such as from a restart, is not reported. */
const failing = { share: 0.1, errorsMin: 5, stepsMin: 3, spanMsMin: 20_000 };
/** Far below `failing.share`, so that a route near that threshold does not flap. */
const recoveredShare = 0.02;

export interface RequestCounts {
  requests: number;
  errors: number;
}

export class RequestWindow {
  /** Oldest first. */
  readonly #steps: (RequestCounts & { atMs: number })[] = [];
  #isFailing = false;

  add({ requests, errors }: RequestCounts, nowMs: number): void {
    const last = this.#steps.at(-1);
    if (last === undefined || Math.abs(nowMs - last.atMs) >= stepMs)
      this.#steps.push({ atMs: nowMs, requests, errors });
    else Object.assign(last, { requests: last.requests + requests, errors: last.errors + errors });
  }

  judge(nowMs: number): RequestCounts & { verdict: 'failing' | 'fine' | 'unsure' } {
    const steps = this.#steps;
    const sum = (field: keyof RequestCounts) => steps.reduce((total, step) => total + step[field], 0);
    const isOld = ({ atMs, requests }: (typeof steps)[number]): boolean =>
      nowMs - atMs > requestWindow.maxMs ||
      (steps.at(-1)!.atMs - atMs > requestWindow.minMs &&
        steps.length > failing.stepsMin &&
        sum('requests') - requests >= requestWindow.requestsMin);
    while (steps[0] !== undefined && isOld(steps[0])) steps.shift();
    const [requests, errors] = [sum('requests'), sum('errors')];
    const bad = steps.filter((step) => step.errors > 0);
    const isLasting = bad.length >= failing.stepsMin && bad.at(-1)!.atMs - bad[0]!.atMs >= failing.spanMsMin;
    const isFine = errors <= recoveredShare * requests;
    if (isFine) this.#isFailing = false;
    else if (isLasting && errors >= Math.max(failing.errorsMin, failing.share * requests))
      this.#isFailing = true;
    const verdict = this.#isFailing
      ? 'failing'
      : isFine && requests >= requestWindow.requestsMin
        ? 'fine'
        : 'unsure';
    return { requests, errors, verdict };
  }
}
