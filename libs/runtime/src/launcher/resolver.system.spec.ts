import { expect } from 'chai';
import { execFile } from 'node:child_process';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Fixture } from './testing/container-fixture.js';
import type { LaunchOperation } from './launch-plan.js';
import { encodeFrame, FrameReader } from './wire.js';

const run = promisify(execFile);
const types = { asker: 64, question: 65, answer: 66, streamAsker: 70 };
const placeBytes = 8;

/** Builds an NXDOMAIN reply by changing the query's flags. */
function refusalOf(question: Buffer): Buffer {
  const answer = Buffer.from(question);
  answer.writeUInt16BE(0x8183, 2);
  return answer;
}

describe("names in a container's network", () => {
  let fixture: Fixture;
  let node: Server | undefined;
  const connections = new Set<Socket>();
  const askers: string[] = [];

  before(async () => {
    fixture = await Fixture.make();
  });
  after(async () => {
    for (const socket of connections) socket.destroy();
    node?.close();
    await fixture.remove();
  });

  const socketPath = (): string => join(fixture.folder, 'names.sock');
  const resolver = (): LaunchOperation => ({
    kind: 'resolver',
    path: socketPath(),
    asker: '{"container":"c"}',
  });

  /** Starts a fake node resolver that knows no names. */
  async function listen(): Promise<void> {
    const server = createServer((socket) => {
      const reader = new FrameReader();
      connections.add(socket);
      socket.on('error', () => socket.destroy());
      socket.on('data', (chunk) => {
        for (const { type, payload } of reader.push(chunk)) {
          if (type === types.asker || type === types.streamAsker) askers.push(payload.toString());
          if (type !== types.question) continue;
          const place = payload.subarray(0, placeBytes);
          socket.write(encodeFrame(types.answer, place, refusalOf(payload.subarray(placeBytes))));
        }
      });
    });
    await new Promise<void>((resolve) => server.listen(socketPath(), resolve));
    node = server;
  }

  /** Returns nslookup's output, even if the lookup fails. */
  async function lookUp(pid: number): Promise<string> {
    const inside = ['-t', String(pid), '-n', 'busybox', 'nslookup', 'db.example', '127.0.0.11'];
    return run('nsenter', inside).then(
      ({ stdout }) => stdout,
      ({ stdout, stderr }: { stdout: string; stderr: string }) => stdout + stderr,
    );
  }

  it('are resolved by the node, and queries wait while its resolver is down', async () => {
    const { shim, pid } = await fixture.launch({ argv: ['sleep', '100'], parent: [resolver()] });
    const answered = lookUp(pid);
    await listen();
    expect(await answered).to.include("can't find db.example: NXDOMAIN");
    expect(askers).to.deep.equal(['{"container":"c"}']);
    await shim.signal(9);
    await shim.wait();
  });

  it('leave port 53 to a name server in the container', async () => {
    const listens = 'until netstat -lnt | grep -q ":53 "; do usleep 10000; done; echo bound';
    const { output } = await fixture.runToEnd({
      argv: ['sh', '-c', `nc -l -p 53 & timeout 5 sh -c '${listens}'`],
      parent: [resolver()],
    });
    expect(output).to.equal('bound\n');
  });

  it('can be enabled in a running container that was started without a resolver', async () => {
    const { shim, pid } = await fixture.launch({ argv: ['sleep', '100'] });
    expect(await lookUp(pid)).to.include('refused');
    const operation = resolver();
    if (operation.kind === 'resolver') await shim.openResolver(operation);
    expect(await lookUp(pid)).to.include('NXDOMAIN');
    await shim.signal(9);
    await shim.wait();
  });
});
