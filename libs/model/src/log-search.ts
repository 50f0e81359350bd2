/** How a manager searches the logs on a node. Times have the fixed width of log files, so they compare as text. */

/** On the engine port. The parameter `search` is a `LogSearch` in JSON, and each line of the response is a `LogBatch`. */
export const logSearchPath = '/log-history';

/** A container label with the stack of the task's service. It is set if the container's own stack label differs. */
export const serviceStackLabel = 'enxame.stack';

export interface LogSearch {
  /** A service's name, which removed services may have had too. */
  name: string;
  /** True if `name` may also be a stack. */
  orStack: boolean;
  /** Further services, which may have joined the stack after their tasks started. */
  serviceIds: string[];
  /** Only lines with a later time. */
  after?: string;
  /** Only lines with an earlier time. */
  before?: string;
  grep?: string;
  /** The number of a task's lines to add before and after each match. */
  context?: number;
  ignoreCase?: boolean;
  tail?: number;
  follow?: boolean;
}

export interface LoggedService {
  id: string;
  name: string;
  stack?: string;
}

export interface FoundLine {
  time: string;
  serviceId: string;
  taskId: string;
  /** 0 for a task of a global service. */
  slot: number;
  stream: 'stdout' | 'stderr';
  text: string;
}

/** A batch without fields is a keepalive. */
export interface LogBatch {
  /** The first batch has this field, and a service is always announced before its lines. */
  services?: LoggedService[];
  lines?: FoundLine[];
  /** Why some lines are missing. */
  fault?: string;
  /** All lines from the past have been sent. */
  caughtUp?: boolean;
}

export const logTimeOf = (ms: number): string => new Date(ms).toISOString().replace('Z', '000000Z');

/**
 * True if the search covers the service. As in token scopes, a service without a stack label belongs to the stack that
 * its name starts with.
 */
export function isSearched({ name, orStack, serviceIds }: LogSearch, service: LoggedService): boolean {
  if (service.name === name || serviceIds.includes(service.id)) return true;
  return (
    orStack && (service.stack === undefined ? service.name.startsWith(`${name}_`) : service.stack === name)
  );
}
