/** A problem document (RFC 8555, 6.7). */
export interface Problem {
  type?: string;
  detail?: string;
}

/** An error response from the CA. */
export class AcmeError extends Error {
  /** The problem type without its URN prefix, such as `rateLimited`. */
  readonly type: string;
  /** How long the CA asked us to wait. */
  readonly retryAfterMs: number | undefined;
  /** True if the error says nothing about the order, so the same request may succeed later. */
  readonly isTemporary: boolean;

  constructor(
    what: string,
    { type, detail }: Problem,
    response?: { status: number; retryAfterMs: number | undefined },
  ) {
    const shortType = String(type ?? '').replace('urn:ietf:params:acme:error:', '');
    super(`${what}: ${String(detail ?? 'no reason given')}${shortType && ` (${shortType})`}`);
    this.type = shortType;
    this.retryAfterMs = response?.retryAfterMs;
    const status = response?.status ?? 0;
    // A 403 without a problem document comes from a firewall in front of the CA.
    const isBlocked = status === 403 && shortType === '';
    this.isTemporary =
      status >= 500 || status === 429 || status === 408 || isBlocked || shortType === 'badNonce';
  }
}
