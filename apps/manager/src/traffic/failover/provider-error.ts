/** A provider has failed. Viewers may see the message, and only admins `detail`. */
export class ProviderError extends Error {
  constructor(
    message: string,
    readonly detail = '',
    /** Set if the provider's rate limit is exhausted. */
    readonly retryAfterMs?: number,
  ) {
    super(message);
  }
}
