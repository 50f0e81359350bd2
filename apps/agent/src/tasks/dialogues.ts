/**
 * Connections on which both sides keep talking: a client's pool of kept-alive connections, a stream of calls. They do not end by
 * themselves, so a task that is to stop need not wait for them: its server ends them when it hears the stop signal. Pure.
 */
import type { ServerSocket } from '#libs/network';

/** Connections that carried data this lately are in use. */
const inUseMs = 1000;
/** Downloads and slow answers also begin with data from both sides: a dialogue lasts. */
const lastsMs = 1000;

export class Dialogues {
  #before = new Map<string, ServerSocket>();
  #lookedAtMs = 0;
  /** Since when all connections in use have been dialogues. */
  #sinceMs: number | undefined;

  /** True when every connection in use has been a dialogue for a while, and there is one. */
  areAll(sockets: readonly ServerSocket[], nowMs: number): boolean {
    const inUse = sockets.filter(
      ({ idleMs, awaitsAnswer, hasUnsent }) => idleMs <= inUseMs || awaitsAnswer || hasUnsent,
    );
    const talk = ({ name, received, sent }: ServerSocket): boolean => {
      const before = this.#before.get(name);
      return before !== undefined && received > before.received && sent > before.sent;
    };
    if (inUse.length > 0 && inUse.every(talk)) this.#sinceMs ??= this.#lookedAtMs;
    else this.#sinceMs = undefined;
    this.#before = new Map(sockets.map((socket) => [socket.name, socket]));
    this.#lookedAtMs = nowMs;
    return this.#sinceMs !== undefined && nowMs - this.#sinceMs >= lastsMs;
  }
}
