/** A fake engine that answers `docker exec` immediately and runs nothing. It is used to measure the CLI's own time. */
import { createServer, type Server } from 'node:http';

const answers: readonly [pattern: RegExp, status: number, body: unknown][] = [
  [/^\/_ping$/, 200, 'OK'],
  [/\/containers\/[^/]+\/json$/, 200, { Id: 'idle', Config: {}, State: { Running: true } }],
  [/\/containers\/[^/]+\/exec$/, 201, { Id: 'nothing' }],
  [/\/exec\/nothing\/json$/, 200, { ID: 'nothing', Running: false, ExitCode: 0 }],
];

export async function listenSilently(socketPath: string): Promise<Server> {
  const server = createServer((request, response) => {
    const [, status, body] = answers.find(([pattern]) => pattern.test(request.url ?? '')) ?? [0, 404, {}];
    request.resume();
    response.writeHead(status, {
      'Api-Version': '1.51',
      'Content-Type': 'application/json',
      Ostype: 'linux',
    });
    response.end(typeof body === 'string' ? body : JSON.stringify(body));
  });
  server.on('upgrade', (_request, connection) => {
    connection.end(
      'HTTP/1.1 101 UPGRADED\r\nContent-Type: application/vnd.docker.multiplexed-stream\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n',
    );
  });
  await new Promise<void>((resolve) => server.listen(socketPath, resolve));
  return server;
}
