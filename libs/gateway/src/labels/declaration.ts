/** What one service's labels say, before references to other services and conflicts with them are settled. */
import type { Middleware, Route, Target } from '../contract.js';
import type { Parsed } from '../rules/values.js';

export type TargetOptions = Omit<Target, 'serviceId' | 'holds' | 'splits'>;

export type Step = Middleware | { kind: 'chain'; names: string[] };

export interface DeclaredRoute extends Omit<Route, 'middlewares' | 'target' | 'isClosed'> {
  middlewares: string[];
  /** This service itself, or the name of a Traefik service. Absent: `noop@internal`. */
  target?: TargetOptions | string;
  /** Why it cannot be served. */
  error?: string;
}

export interface Declaration {
  routes: DeclaredRoute[];
  /** Traefik's middlewares and services by name. Any service's routers may use them. */
  middlewares: Map<string, Parsed<Step[]>>;
  services: Map<string, Parsed<TargetOptions>>;
  warnings: string[];
}

/** For routes whose answers may take long to begin. Traefik has no limit, and gRPC streams send their headers late. */
export const longTimeoutMs = 3_600_000;
