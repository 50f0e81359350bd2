/** For tests: the client's side of attach and exec. */
import { Demultiplexer } from '#libs/docker-api';
import { expect } from 'chai';
import { connect } from 'node:net';

/**
 * Sends a hijacking request. Resolves with everything after the response head, once the server closes the connection.
 */
export function hijack(socketPath: string, path: string, body: unknown, input: string): Promise<Buffer> {
  const json = body === undefined ? '' : JSON.stringify(body);
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    const socket = connect({ path: socketPath, allowHalfOpen: true });
    socket.write(
      `POST /v1.50${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Type: application/json\r\nContent-Length: ${json.length}\r\n\r\n${json}`,
    );
    socket.end(input);
    socket.on('data', (chunk: Buffer) => chunks.push(chunk));
    socket.on('error', reject);
    socket.on('end', () => {
      const all = Buffer.concat(chunks);
      expect(all.toString()).to.match(/^HTTP\/1.1 101 UPGRADED\r\n/);
      resolve(all.subarray(all.indexOf('\r\n\r\n') + 4));
    });
  });
}

/** Joins the text of each stream, because frame boundaries and the order of the streams depend on timing. */
export function frames(data: Buffer): string {
  const texts = new Map<number, string>();
  for (const { stream, data: text } of new Demultiplexer().push(data))
    texts.set(stream, (texts.get(stream) ?? '') + text.toString());
  return [...texts]
    .map(([stream, text]) => `${stream}:${text}`)
    .sort()
    .join('');
}
