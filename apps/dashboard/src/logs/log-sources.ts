/** Where the log view gets its lines. With `false` as the first argument, a hook reads nothing. */
import { pathOf, type ApiError, type MissingLogs } from '#libs/api-client';
import { useEffect, useState } from 'preact/hooks';
import { useStream } from '../api/live.js';
import { HistoryBuffer, historyLinesMax } from './history-buffer.js';
import { LogBuffer, linesMax, type LogLine } from './log-buffer.js';

interface Logs {
  lines: readonly LogLine[];
  /** While this is false, an empty list does not mean that there are no logs. */
  isLoaded: boolean;
  hasOlder: boolean;
  missing?: readonly MissingLogs[];
  error?: ApiError;
}

const typingPauseMs = 300;

/**
 * Docker's followed log stream does not mark the end of the existing lines, so a second request checks whether there
 * are any.
 */
class EmptyCheck {
  isEmpty: boolean | undefined;

  push(): void {
    this.isEmpty = false;
  }

  end(): void {
    this.isEmpty ??= true;
  }
}

/** Streams the logs of the tasks that the cluster still lists. The search runs in the browser. */
export function useCurrentLogs(route: string | false, search: string, isAll: boolean): Logs {
  const pathFor = (query: string) => (route ? `${route}?stdout=1&stderr=1&${query}` : undefined);
  const { data, error } = useStream(
    pathFor(`follow=1&timestamps=1&details=1&tail=${isAll ? linesMax : 500}`),
    () => new LogBuffer(),
  );
  const hasLines = (data?.lines().length ?? 0) > 0;
  const check = useStream(data && !hasLines ? pathFor('tail=1') : undefined, () => new EmptyCheck());
  return {
    lines: data?.lines(search) ?? [],
    isLoaded: hasLines || check.data?.isEmpty === true,
    hasOlder: (data?.dropped ?? 0) > 0,
    error,
  };
}

/**
 * Streams the newest matching lines of all logs that the nodes have kept for a service. The search runs on the nodes.
 */
export function useLogHistory(name: string | false, search: string): Logs {
  const [grep, setGrep] = useState(search);
  useEffect(() => {
    const timer = setTimeout(() => setGrep(search), typingPauseMs);
    return () => clearTimeout(timer);
  }, [search]);
  const query = { grep, ignoreCase: true, tail: historyLinesMax, follow: true };
  const path = name && grep === search ? pathOf('searchLogs', { params: { name }, query }) : undefined;
  const { data, error } = useStream(path, () => new HistoryBuffer());
  const { lines = [], isLoaded = false, missing } = data ?? {};
  return { lines, isLoaded, hasOlder: lines.length >= historyLinesMax, missing, error };
}
