import { expect } from 'chai';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DatagramRelay } from './datagram-relay.js';

const launcher = fileURLToPath(
  new URL('../../../../../libs/runtime/native/build/enxame-launcher', import.meta.url),
);

/** Prints the length of each datagram. */
const reader = `
import socket, sys
reader = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
reader.bind(sys.argv[1])
print("ready", flush=True)
while True: print(len(reader.recv(1 << 22)), flush=True)`;

describe('the relay for datagrams', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'enxame-datagrams-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  it('sends each message whole, and reports why it cannot', async () => {
    const path = join(folder, 'log');
    const relay = new DatagramRelay(launcher);
    const [there, nowhere] = [relay.connect(path), relay.connect(join(folder, 'absent'))];
    const server = spawn('python3', ['-c', reader, path], { stdio: ['ignore', 'pipe', 'inherit'] });
    try {
      let heard = '';
      server.stdout.on('data', (text: Buffer) => (heard += String(text)));
      const linesOf = async (count: number): Promise<string[]> => {
        while (heard.split('\n').length <= count) await once(server.stdout, 'data');
        return heard.trim().split('\n');
      };
      await linesOf(1);
      const refused = nowhere.send([Buffer.from('x'), Buffer.from('y')]).catch((error: Error) => error);
      await there.send([Buffer.from('first'), Buffer.alloc(500_000)]);
      await there.send([Buffer.alloc(0)]);
      expect(String(await refused)).to.include('absent: ENOENT');
      expect(await linesOf(4)).to.deep.equal(['ready', '5', '500000', '0']);
      server.kill();
      await once(server, 'exit');
      expect(String(await there.send([Buffer.from('x')]).catch((error: Error) => error))).to.include(
        'ECONNREFUSED',
      );
    } finally {
      server.kill();
      there.close();
      nowhere.close();
    }
  });
});
