import { LastResort } from '#libs/faults/testing';
import { expect } from 'chai';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { LogForwarder, type LogForwarderOptions } from './log-forwarder.js';

describe('the log forwarder', function () {
  this.timeout(20_000);

  it("confines an uncaught error to one container's log", async () => {
    const stateDir = mkdtempSync(join(tmpdir(), 'enxame-forwarder-'));
    const path = join(stateDir, 'fluentd.sock');
    const server = createServer().listen(path);
    const LogConfig = { Type: 'fluentd', Config: { 'fluentd-address': `unix://${path}` } };
    const states = ['faulty', 'sound'].map((id) => ({
      phase: 'running',
      config: {
        id,
        name: id,
        image: { id: '', reference: '' },
        argv: [],
        env: [],
        labels: {},
        inspect: { hostConfig: { LogConfig } },
      },
    }));
    const runtime = {
      list: () => states,
      get: (id: string) => states.find(({ config }) => config.id === id),
      watch: () => () => undefined,
      async *logs(id: string) {
        await new Promise((resolve) =>
          setImmediate(() => {
            if (id === 'faulty') throw new Error('a bug');
            resolve(undefined);
          }),
        );
        yield [
          { stream: 'stdout', time: '2026-01-02T03:04:05.000000000Z', data: Buffer.from('still here\n') },
        ];
      },
    };
    const last = new LastResort();
    const options = { runtime, stateDir, log: () => undefined, faults: last.faults };
    const forwarder = new LogForwarder(options as unknown as LogForwarderOptions);
    last.begin();
    try {
      forwarder.start();
      const [socket] = (await once(server, 'connection')) as [Socket];
      expect(String(await once(socket, 'data'))).to.include('still here');
      expect([last.ended, last.fatal]).to.deep.equal([['log: a bug'], []]);
    } finally {
      forwarder.stop();
      last.end();
      server.close();
      rmSync(stateDir, { recursive: true, force: true });
    }
  });
});
