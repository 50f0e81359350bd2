/**
 * Detects dialogues: connections on which both sides keep sending, such as a client's keep-alive pool or a stream of
 * calls. They do not end by themselves, so a stopping task need not wait for them. Its server closes them when it gets
 * the stop signal. Pure.
 */
import type { ServerSocket } from '#libs/network';

/** A connection that carried data within this time is in use. */
const inUseMs = 1000;
/** The minimum duration of a dialogue. Downloads and slow responses also begin with data from both sides. */
const lastsMs = 1000;

export class Dialogues {
  #before = new Map<string, ServerSocket>();
  #lookedAtMs = 0;
  /** Since when all connections in use have been dialogues. */
  #sinceMs: number | undefined;

  /** True if at least one connection is in use, and all connections in use have been dialogues for a while. */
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
