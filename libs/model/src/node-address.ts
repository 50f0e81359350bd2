/** Formats a host and port as Docker does: `10.0.0.1:2377`, `[2001:db8::1]:2377`. */

export function joinHostPort(host: string, port: number): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/** Validates a `host:port` that another node has sent: no spaces, and exactly one port. */
export function isHostPort(text: string): boolean {
  return /^([^\s:[\]]{1,253}|\[[0-9a-f:.]{2,45}\]):\d{1,5}$/.test(text);
}

/** The inverse of `joinHostPort`. `port` is NaN if the text has none. */
export function splitHostPort(text: string): { host: string; port: number } {
  const at = text.lastIndexOf(':');
  return {
    host: text.slice(0, at).replace(/^\[(.*)\]$/, '$1'),
    port: Number.parseInt(text.slice(at + 1), 10),
  };
}
