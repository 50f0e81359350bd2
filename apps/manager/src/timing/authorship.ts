/**
 * Gives each transaction the author of the request that proposes it, so that no controller has to pass it on. The
 * author follows the request's asynchronous calls until the response has ended. It never reaches the store's watchers or
 * the leader's loops, although a request may be what wakes them.
 */
import type { ClusterStore } from '#libs/model';
import { AsyncLocalStorage } from 'node:async_hooks';

/**
 * Carries the author of a token's request through the agent, which may send it back to the manager's own socket. Only
 * root can reach that socket directly.
 */
export const authorHeader = 'x-enxame-author';

interface Request {
  author: string;
  response: { readonly writableEnded: boolean };
}

const requests = new AsyncLocalStorage<Request | undefined>();

export function withAuthor<Result>(request: Request | undefined, work: () => Result): Result {
  return requests.run(request, work);
}

export const withoutAuthor = <Result>(work: () => Result): Result => withAuthor(undefined, work);

export function authoredStore(store: ClusterStore): ClusterStore {
  return {
    view: () => store.view(),
    watch: (listener) => store.watch((event) => withoutAuthor(() => listener(event))),
    propose(changes, options) {
      const request = requests.getStore();
      const author = request?.response.writableEnded ? undefined : request?.author;
      return withoutAuthor(() => store.propose(changes, author ? { ...options, author } : options));
    },
  };
}
