/** The builds that are in progress on this node, so that they can be cancelled. */
import { EnxameError } from '#libs/model';

export class RunningBuilds {
  readonly #builds = new Set<{ query: URLSearchParams; abort: AbortController; ended: Promise<unknown> }>();

  async run(query: URLSearchParams, work: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const abort = new AbortController();
    const build = { query, abort, ended: work(abort.signal) };
    this.#builds.add(build);
    await build.ended.finally(() => this.#builds.delete(build));
  }

  /** Resolves when the builds whose request matches have ended. */
  async cancel(matches: (query: URLSearchParams) => boolean, reason: string): Promise<void> {
    const builds = [...this.#builds].filter(({ query }) => matches(query));
    for (const { abort } of builds) abort.abort(new EnxameError('failed-precondition', reason));
    await Promise.allSettled(builds.map(({ ended }) => ended));
  }
}
