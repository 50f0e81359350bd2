/** The watched API responses. Screens that watch the same path share one channel. */
import { ApiError, messageOf, type WatchRequest } from '#libs/api-client';
import { effect, signal, type ReadonlySignal, type Signal } from '@preact/signals';
import type { Connection } from './live-connection.js';

export interface Live<T> {
  data?: T;
  error?: ApiError;
}

export type Pace = Pick<WatchRequest, 'everySeconds' | 'onChange'>;

interface Watch {
  state: Signal<Live<unknown>>;
  users: number;
  stop?: () => void;
}

/** Responses that no screen shows are kept for a while, so that going back is instant. */
const unusedWatchesMax = 100;
export const reopenMs = 1_000;

export function createWatches(
  { connectionState, openChannel }: Pick<Connection, 'connectionState' | 'openChannel'>,
  isVisible: ReadonlySignal<boolean>,
) {
  const watches = new Map<string, Watch>();

  function watchOf(path: string): Watch {
    const watch = watches.get(path) ?? { state: signal({}), users: 0 };
    watches.set(path, watch);
    return watch;
  }

  function start(path: string, { state }: Watch, pace: Pace): () => void {
    const attempt = signal(0);
    return effect(() => {
      if (connectionState.value !== 'live' || !isVisible.value) return undefined;
      const next = attempt.value + 1;
      let isRefused = false;
      const channel = openChannel(
        { type: 'watch', path, ...pace },
        {
          response(status, body = '') {
            isRefused = status === 400 || status === 403;
            if (status < 400) state.value = { data: JSON.parse(body) };
            // Keep the data on screen during a server or authentication error.
            else
              state.value = {
                data: status >= 500 || status === 401 ? state.peek().data : undefined,
                error: new ApiError(status, messageOf(body)),
              };
          },
          end: () => void (isRefused || setTimeout(() => (attempt.value = next), reopenMs)),
        },
      );
      return channel.close;
    });
  }

  function acquire(path: string, pace: Pace): () => void {
    const watch = watchOf(path);
    watch.users++;
    watch.stop ??= start(path, watch, pace);
    // Deferred, because the next screen often wants the same response.
    return () =>
      setTimeout(() => {
        if (--watch.users > 0) return;
        watch.stop?.();
        watch.stop = undefined;
        watches.delete(path);
        watches.set(path, watch);
        const unused = [...watches].filter(
          ([, { users, state }]) => users === 0 && state.peek().data !== undefined,
        );
        for (const [old] of unused.slice(0, -unusedWatchesMax)) watches.delete(old);
      }, 200);
  }

  return { watchOf, acquire };
}
