/** Resolves when the `listeners` are next called, after `waitMs`, or when the signal aborts. */
export function nextCall(listeners: Set<() => void>, waitMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      listeners.delete(done);
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = setTimeout(done, waitMs);
    listeners.add(done);
    signal.addEventListener('abort', done);
  });
}
