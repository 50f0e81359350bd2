/** How the client reaches a node. The caller supplies it, so the client itself runs in Node and in a browser. */
export interface TransportRequest {
  method: string;
  /** With the query string. */
  path: string;
  headers: Record<string, string>;
  body?: string | AsyncIterable<Uint8Array>;
  signal?: AbortSignal;
}

export interface TransportResponse {
  status: number;
  /** The value of the header `Enxame-Error-Code`. */
  errorCode?: string;
  body: AsyncIterable<Uint8Array>;
}

/** Resolves when the response headers have arrived. */
export type Transport = (request: TransportRequest) => Promise<TransportResponse>;
