import { expect } from 'chai';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ManagerApi } from './manager-api.js';

describe("this node's manager", () => {
  it('is waited for until it is a Raft voter', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'enxame-vote-'));
    const socket = join(folder, 'manager.sock');
    const answers = [
      [503, { message: 'no leader yet' }],
      [200, { ManagerStatus: { Reachability: 'unknown' } }],
      [200, { ManagerStatus: { Reachability: 'reachable' } }],
    ] as const;
    const asked: (string | undefined)[] = [];
    const server = createServer(({ url }, response) => {
      const [status, body] = answers[asked.push(url) - 1] ?? answers[0];
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    });
    await new Promise<void>((resolve) => server.listen(socket, resolve));
    try {
      await new ManagerApi(socket).untilVoting('n1');
      expect(asked).to.deep.equal(['/nodes/n1', '/nodes/n1', '/nodes/n1']);
    } finally {
      server.close();
      rmSync(folder, { recursive: true });
    }
  });
});
