/** The contents of one service's labels, before references to other services and conflicts with them are resolved. */
import type { Middleware, Route, Target } from '../contract.js';
import type { Parsed } from '../rules/values.js';

export type TargetOptions = Omit<Target, 'serviceId' | 'holds' | 'splits'>;

export type Labels = Readonly<Record<string, string>>;

/** A middleware, or something that the route table turns into middlewares. */
export type Step =
  | Middleware
  | { kind: 'chain'; names: string[] }
  | { kind: 'secret-auth'; secret: string }
  | { kind: 'allowed-hosts'; hosts: string[] };

/** A service's name, stack and networks, which determine what the names in its labels refer to. */
export interface Origin {
  name: string;
  stack?: string;
  /** The DNS aliases that the service has on each of its networks. */
  networks: { id: string; aliases: string[] }[];
}

export interface DeclaredRoute extends Omit<Route, 'middlewares' | 'target' | 'isClosed'> {
  /** The entry points that a Traefik router names. */
  entryPoints?: string[];
  /** A request passes these three lists in this order. */
  steps?: Step[];
  entryPointMiddlewares?: string[];
  middlewares: string[];
  /** Traefik would also serve this HTTP route over HTTPS if its entry point has TLS, which is unknown. */
  mayServeHttps?: true;
  /** Set if `error` concerns a setting that may restrict access. */
  hasBrokenGuard?: true;
  /**
   * Set if the router's rule cannot be parsed. `mayBlock` means that the router may deny access by other means than its
   * middlewares.
   */
  unreadRule?: { mayBlock: boolean };
  /** The options for this service itself, or the name of a Traefik service. Undefined for `noop@internal`. */
  target?: TargetOptions | string;
  /** Why the route cannot be served. */
  error?: string;
}

export interface Declaration {
  routes: DeclaredRoute[];
  /** Traefik's middlewares and services by name. Any service's routers may use them. */
  middlewares: Map<string, Parsed<Step[]>>;
  services: Map<string, Parsed<TargetOptions>>;
  warnings: string[];
}

/**
 * For routes whose responses may take long to begin. Traefik has no limit, and gRPC streams send their headers late.
 */
export const longTimeoutMs = 3_600_000;
