import { ApiError, liveFrame, liveHeartbeatMs } from '#libs/api-client';
import { signal } from '@preact/signals';
import { expect } from 'chai';
import { mock } from 'node:test';
import { createConnection, type Connection } from './live-connection.js';
import { createWatches } from './watches.js';

class TestSocket {
  onmessage: ((event: { data: unknown }) => void) | null = null;
  onclose: (() => void) | null = null;
  readonly sent: unknown[] = [];
  isClosed = false;

  send(data: unknown): void {
    this.sent.push(JSON.parse(String(data)));
  }

  close(): void {
    this.isClosed = true;
  }

  receive(message: object): void {
    this.onmessage?.({ data: JSON.stringify(message) });
  }
}

const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function pass(ms: number): Promise<void> {
  await settle();
  mock.timers.tick(ms);
  await settle();
}

describe("the dashboard's connection", () => {
  let connection: Connection;
  let socket: TestSocket;
  let failure: Error | undefined;
  let isLoggedIn: boolean;
  const heartbeat = (nowMs = Date.now()): void => socket.receive({ type: 'heartbeat', nowMs });

  beforeEach(async () => {
    mock.timers.enable({ apis: ['setTimeout', 'Date'] });
    [failure, isLoggedIn] = [undefined, true];
    connection = createConnection({
      identify: () => (failure ? Promise.reject(failure) : Promise.resolve()),
      openSocket: () => (socket = new TestSocket()),
      endSession: () => void (isLoggedIn = false),
    });
    void connection.stayConnected();
    await settle();
    heartbeat();
  });
  afterEach(() => mock.timers.reset());

  it("drops a silent socket, and dates the data by the manager's clock", async () => {
    heartbeat(7_000_000);
    await pass(2.5 * liveHeartbeatMs);
    const seen = () => [connection.connectionState.value, connection.staleSinceMs.value, socket.isClosed];
    expect(seen()).to.deep.equal(['connecting', 7_000_000, true]);
    await pass(250);
    heartbeat();
    expect(seen()).to.deep.equal(['live', undefined, false]);
  });

  it('tells a lost quorum, an unreachable manager and an ended session apart', async () => {
    socket.onclose?.();
    const seen = [];
    for (failure of [new ApiError(503, 'no leader'), new Error('offline'), new ApiError(401, 'revoked')]) {
      await pass(3_000);
      seen.push(isLoggedIn ? connection.connectionState.value : 'logged out');
    }
    expect(seen).to.deep.equal(['no-quorum', 'unreachable', 'logged out']);
  });

  it('delivers data and the loss of the socket to open channels only', () => {
    const seen: string[] = [];
    const open = (path: string) =>
      connection.openChannel(
        { type: 'stream', method: 'GET', path },
        {
          response: () => undefined,
          data: (chunk) => seen.push(`${path} ${chunk.join()}`),
          end: () => seen.push(`${path} end`),
        },
      );
    open('/closed').close();
    open('/open');
    for (const id of [1, 2]) socket.onmessage?.({ data: liveFrame(id, Uint8Array.of(id)).buffer });
    socket.onclose?.();
    expect(seen).to.deep.equal(['/open 2', '/open end']);
  });

  describe('watches', () => {
    const path = '/nodes';
    const opened = (id: number) => ({ type: 'watch', path, id });

    function watch() {
      const isVisible = signal(true);
      const { acquire, watchOf } = createWatches(connection, isVisible);
      return { isVisible, acquire, release: acquire(path, {}), state: watchOf(path).state };
    }

    it('share a channel until the last screen releases it', async () => {
      const { acquire, release } = watch();
      acquire(path, {})();
      await pass(200);
      expect(socket.sent).to.deep.equal([opened(1)]);
      release();
      await pass(200);
      expect(socket.sent).to.deep.equal([opened(1), { type: 'close', id: 1 }]);
    });

    it('pause in a hidden tab, and open again after a reconnect', async () => {
      const { isVisible } = watch();
      isVisible.value = false;
      isVisible.value = true;
      expect(socket.sent).to.deep.equal([opened(1), { type: 'close', id: 1 }, opened(2)]);
      socket.onclose?.();
      await pass(250);
      heartbeat();
      expect(socket.sent).to.deep.equal([opened(3)]);
    });

    for (const [status, data, requests] of [
      [503, ['a'], 2],
      [404, undefined, 2],
      [403, undefined, 1],
    ] as const) {
      it(`${data ? 'keep' : 'drop'} their data after status ${status}, and ${requests > 1 ? 'ask again' : 'give up'}`, async () => {
        const { state } = watch();
        socket.receive({ type: 'response', id: 1, status: 200, body: '["a"]' });
        socket.receive({ type: 'response', id: 1, status, body: '{"message":"no"}' });
        socket.receive({ type: 'end', id: 1 });
        await pass(1_000);
        expect([state.value.data, state.value.error?.message, socket.sent.length]).to.deep.equal([
          data,
          'no',
          requests,
        ]);
      });
    }
  });
});
