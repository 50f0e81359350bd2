/** A problem document (RFC 8555, 6.7). */
export interface Problem {
  type?: string;
  detail?: string;
}

/** The CA answered, and refused. */
export class AcmeError extends Error {
  /** Without the common prefix: `rateLimited`. */
  readonly type: string;
  /** How long the CA asked us to wait. */
  readonly retryAfterMs: number | undefined;

  constructor(what: string, { type, detail }: Problem, retryAfterMs?: number) {
    const shortType = String(type ?? '').replace('urn:ietf:params:acme:error:', '');
    super(`${what}: ${String(detail ?? 'no reason given')}${shortType && ` (${shortType})`}`);
    this.type = shortType;
    this.retryAfterMs = retryAfterMs;
  }
}
