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

interface Sample extends ServerSocket {
  talks: boolean;
  /** In how many samples both sides had sent something new. */
  exchanges: number;
}

/**
 * A connection stays a dialogue through a pause, because requests may be further apart than samples. It needs two
 * exchanges first, because a pause after one may be a slow download.
 */
function sampleOf(socket: ServerSocket, before: Sample | undefined): Sample {
  if (before === undefined) return { ...socket, talks: false, exchanges: 0 };
  const [hasReceived, hasSent] = [socket.received > before.received, socket.sent > before.sent];
  const { talks, exchanges } = before;
  if (hasReceived && hasSent) return { ...socket, talks: true, exchanges: exchanges + 1 };
  const rests = !(hasReceived || hasSent || socket.awaitsAnswer || socket.hasUnsent);
  return { ...socket, talks: talks && rests && exchanges > 1, exchanges };
}

export class Dialogues {
  #before = new Map<string, Sample>();
  #lookedAtMs = 0;
  /** Since when all connections in use have been dialogues. */
  #sinceMs: number | undefined;

  /** True if at least one connection is in use, and all connections in use have been dialogues for a while. */
  areAll(sockets: readonly ServerSocket[], nowMs: number): boolean {
    const samples = sockets.map((socket) => sampleOf(socket, this.#before.get(socket.name)));
    const inUse = samples.filter(
      ({ idleMs, awaitsAnswer, hasUnsent }) => idleMs <= inUseMs || awaitsAnswer || hasUnsent,
    );
    if (inUse.length > 0 && inUse.every(({ talks }) => talks)) this.#sinceMs ??= this.#lookedAtMs;
    else this.#sinceMs = undefined;
    this.#before = new Map(samples.map((sample) => [sample.name, sample]));
    this.#lookedAtMs = nowMs;
    return this.#sinceMs !== undefined && nowMs - this.#sinceMs >= lastsMs;
  }
}
