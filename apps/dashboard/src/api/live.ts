/**
 * Hooks that keep an API response current. The manager pushes the response again when it changes, so the page never
 * polls.
 */
import { ApiError, messageOf, pathOf, type Operations } from '#libs/api-client';
import { signal } from '@preact/signals';
import { useEffect, useMemo, useState } from 'preact/hooks';
import { connectionState, openChannel } from './connection.js';
import { createWatches, reopenMs, type Live, type Pace } from './watches.js';

export type { Live };

/** For CPU, memory and traffic, which the nodes measure every 10 s. */
export const measured: Pace = { everySeconds: 3, onChange: false };

const isVisible = signal(!document.hidden);
document.addEventListener('visibilitychange', () => (isVisible.value = !document.hidden));

/** False while the responses are not kept current. A component that calls it renders again when that changes. */
export const isWatching = (): boolean => connectionState.value === 'live' && isVisible.value;

const { watchOf, acquire } = createWatches({ connectionState, openChannel }, isVisible);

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

/** Watches all pages of a list. */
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
  // Compare the pages by hand, because their number varies and `useMemo` needs a fixed number of dependencies.
  const memo = useMemo(() => ({ pages: [] as Live<Page>[], list: {} }), []);
  if (pages.length !== memo.pages.length || pages.some((page, index) => page !== memo.pages[index])) {
    memo.pages = pages;
    memo.list = { data: first?.data && pages.flatMap(({ data }) => data?.items ?? []), error: first?.error };
  }
  return memo.list;
}

export interface StreamReader {
  push(chunk: Uint8Array): void;
  /** Define this for a stream that is expected to end. Such a stream is not reopened. */
  end?(): void;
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
          if (status === 200 && data.end) {
            data.end();
            show();
          } else if (status < 400 || status >= 500)
            retry = setTimeout(() => setAttempt(attempt + 1), reopenMs);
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
