/** A minimal Docker API client for the benchmarks. */
import { request } from 'node:http';

/** Calls the Docker API directly over the socket, so that measurements exclude the time of the CLI. */
export function call<T>(socketPath: string, method: string, path: string, body?: unknown): Promise<T> {
  return new Promise((resolve, reject) => {
    const payload = body === undefined ? undefined : JSON.stringify(body);
    const sent = request(
      {
        socketPath,
        method,
        path,
        headers: {
          host: 'docker',
          ...(payload
            ? { 'content-type': 'application/json', 'content-length': Buffer.byteLength(payload) }
            : {}),
        },
      },
      (response) => {
        const chunks: Buffer[] = [];
        response.on('data', (chunk: Buffer) => chunks.push(chunk));
        response.on('end', () => {
          const text = Buffer.concat(chunks).toString();
          if ((response.statusCode ?? 500) >= 400)
            reject(new Error(`${method} ${path}: ${response.statusCode} ${text}`));
          else if (/json/.test(response.headers['content-type'] ?? '')) resolve(JSON.parse(text) as T);
          else resolve(undefined as T);
        });
      },
    );
    sent.on('error', reject);
    sent.end(payload);
  });
}
