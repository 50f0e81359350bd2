/** The leader's side of a copy from node to node. The agent's `live-move-routes.ts` describes the steps. */
import { jsonLines } from '#libs/api-client';
import type { FetchLine } from '#libs/model';
import type { MoveRequest } from './move-rules.js';
import { failure, refusalOf, type NodeVolumes } from './node-volumes.js';

/** The target cannot connect to the source. A firewall may let only managers through. */
export class NoDirectWay extends Error {}

const quickPassMs = 500;
const passesMax = 8;

/** True when another pass would not shorten the interruption. The first pass copies everything, so it says nothing about changes. */
export function hasCaughtUp(passesMs: readonly number[]): boolean {
  const [last = Infinity, before = Infinity] = passesMs.toReversed();
  return last < quickPassMs || passesMs.length >= passesMax || (passesMs.length > 2 && last > 0.8 * before);
}

export class LiveCopy {
  readonly #nodes: NodeVolumes;
  readonly #move: MoveRequest;
  readonly #progress: (bytes: number) => void;
  readonly #signal: AbortSignal;
  #lines: AsyncGenerator<FetchLine, void> | undefined;
  #ticket = '';
  #passes = 0;

  /** `signal` ends the copy on both nodes. `progress` gets the bytes so far every second, and may throw. */
  constructor(nodes: NodeVolumes, move: MoveRequest, progress: (bytes: number) => void, signal: AbortSignal) {
    this.#nodes = nodes;
    this.#move = move;
    this.#progress = progress;
    this.#signal = signal;
  }

  /** Resolves when the target has the changes so far on its disk. */
  async pass(): Promise<void> {
    await (this.#lines === undefined ? this.#begin() : this.#request(false));
    this.#passes++;
    for (;;) {
      const line = await this.#next();
      if ('passes' in line && line.passes >= this.#passes) return;
    }
  }

  /** Runs the last pass. The tasks must have stopped. Returns the digest that the target needs to commit the copy. */
  async finish(): Promise<string> {
    await this.#request(true);
    for (;;) {
      const line = await this.#next();
      if ('result' in line) return line.result;
    }
  }

  async #begin(): Promise<void> {
    const { id, from, to } = this.#move;
    const call = { method: 'POST', signal: this.#signal };
    this.#ticket = await this.#nodes.ask({
      ...call,
      node: from,
      path: `/${id}/offer`,
      body: { targetId: to.id },
    });
    const body = { ticket: this.#ticket, sourceId: from.id, ...this.#nodes.addressOf(from) };
    this.#lines = jsonLines(await this.#nodes.open({ ...call, node: to, path: `/${id}/fetch`, body }));
  }

  #request(isLast: boolean): Promise<null> {
    const { id, from: node } = this.#move;
    const body = { ticket: this.#ticket, isLast };
    return this.#nodes.ask({ node, method: 'POST', path: `/${id}/pass`, body, signal: this.#signal });
  }

  async #next(): Promise<FetchLine> {
    const { to } = this.#move;
    const { value: line } = await this.#lines!.next().catch((error: unknown) =>
      Promise.reject(failure(to, error)),
    );
    if (line === undefined) throw failure(to, 'the connection was lost');
    if ('error' in line) throw failure(to, refusalOf(line));
    if ('unreachable' in line) throw new NoDirectWay(line.unreachable);
    if ('bytes' in line) this.#progress(line.bytes);
    return line;
  }
}
