/** Hooks that keep a response current. The manager sends it again when it changes; the page never asks twice. */
import { ApiError, messageOf, pathOf, type Operations, type WatchRequest } from '#libs/api-client';
import { effect, signal, type Signal } from '@preact/signals';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { connectionState, openChannel } from './connection.js';

export interface Live<T> {
  data?: T;
  error?: ApiError;
}

type Pace = Pick<WatchRequest, 'everySeconds' | 'onChange'>;
/** For CPU, memory and traffic, which the nodes measure every 10 s. */
export const measured: Pace = { everySeconds: 3, onChange: false };

interface Watch {
  state: Signal<Live<unknown>>;
  users: number;
  stop?: () => void;
}

/** Responses that no screen shows are kept for a while, so that going back is instant. */
const unusedWatchesMax = 100;
const reopenMs = 1_000;
const watches = new Map<string, Watch>();

const isVisible = signal(!document.hidden);
document.addEventListener('visibilitychange', () => (isVisible.value = !document.hidden));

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
          // What is on screen stays while the manager has trouble.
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

export function useLivePaths<T>(paths: readonly string[], pace: Pace = {}): Live<T>[] {
  useEffect(() => {
    const releases = paths.map((path) => acquire(path, pace));
    return () => releases.forEach((release) => release());
  }, [paths.join(' ')]);
  return paths.map((path) => watchOf(path).state.value as Live<T>);
}

/** For Docker's routes. Without a path nothing is watched. */
export function useLivePath<T>(path: string | undefined, pace?: Pace): Live<T> {
  return useLivePaths<T>(path === undefined ? [] : [path], pace)[0] ?? {};
}

type ResponseOf<Name extends keyof Operations> = Operations[Name] extends { response: infer T } ? T : never;

/** With `false` as the request nothing is watched. */
export function useLive<Name extends keyof Operations>(
  name: Name,
  request: Operations[Name]['request'] | false,
  pace?: Pace,
): Live<ResponseOf<Name>> {
  return useLivePath(request === false ? undefined : pathOf(name, request), pace);
}

const pageSize = 500;

/** All pages of a list. */
export function useLiveList<Name extends 'listServices' | 'listNodes' | 'getStats'>(
  name: Name,
  query: Operations[Name]['request']['query'],
  pace?: Pace,
): Live<ResponseOf<Name> extends { items: infer Items } ? Items : never> {
  type Page = { items: unknown[]; next?: string };
  const paths: string[] = [];
  let after: string | undefined;
  do {
    paths.push(pathOf(name, { query: { ...query, limit: pageSize, after } }));
    after = (watchOf(paths.at(-1)!).state.value as Live<Page>).data?.next;
  } while (after !== undefined);
  const pages = useLivePaths<Page>(paths, pace);
  const [first] = pages;
  // Hooks need a fixed number of dependencies: the pages' identities are compared one by one.
  const memo = useMemo(() => ({ pages: [] as Live<Page>[], list: {} }), []);
  if (pages.length !== memo.pages.length || pages.some((page, index) => page !== memo.pages[index])) {
    memo.pages = pages;
    memo.list = { data: first?.data && pages.flatMap(({ data }) => data?.items ?? []), error: first?.error };
  }
  return memo.list;
}

export interface StreamReader {
  push(chunk: Uint8Array): void;
}

/**
 * Follows a stream. After a reconnect it starts over with a new reader, so nothing is shown twice. The component renders
 * at most once per frame, however fast the data comes.
 */
export function useStream<Reader extends StreamReader>(
  path: string | undefined,
  create: () => Reader,
): Live<Reader> {
  const [state, setState] = useState<Live<Reader> & { path?: string }>({});
  const [attempt, setAttempt] = useState(0);
  const isLive = connectionState.value === 'live';
  useEffect(() => {
    if (path === undefined || !isLive) return undefined;
    const data = create();
    let [status, frame, retry] = [0, 0, 0];
    const show = (): void => {
      frame ||= requestAnimationFrame(() => {
        frame = 0;
        setState({ path, data });
      });
    };
    const channel = openChannel(
      { type: 'stream', method: 'GET', path },
      {
        response: (answered) => void ((status = answered) < 400 && show()),
        data(chunk) {
          if (status >= 400)
            return setState({
              path,
              error: new ApiError(status, messageOf(new TextDecoder().decode(chunk))),
            });
          data.push(chunk);
          show();
        },
        end() {
          if (status < 400 || status >= 500) retry = setTimeout(() => setAttempt(attempt + 1), reopenMs);
        },
      },
    );
    return () => {
      channel.close();
      cancelAnimationFrame(frame);
      clearTimeout(retry);
    };
  }, [path, isLive, attempt]);
  return state.path === path ? state : {};
}
