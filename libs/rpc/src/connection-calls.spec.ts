import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import { expect } from 'chai';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import * as buildkit from './buildkit.js';
import { ConnectionCalls } from './connection-calls.js';

const { SecretsService } = buildkit.secrets;
const { SSHService } = buildkit.sshforward;

describe('gRPC calls on an existing connection', () => {
  const grpc = new Server();
  const secrets: buildkit.secrets.SecretsServer = {
    getSecret(call, callback) {
      if (call.request.id === 'big') return callback(null, { data: Buffer.alloc(3_000_000, 7) });
      if (call.request.id === 'none') return callback({ code: status.NOT_FOUND, details: 'no säcret' });
      callback(null, { data: Buffer.from(`of ${call.request.id}`) });
    },
  };
  const agents: buildkit.sshforward.SSHServer = {
    checkAgent: (_call, callback) => callback(null, {}),
    forwardAgent(call) {
      const [id] = call.metadata.get('buildkit.ssh.id');
      call.on('data', ({ data }: { data: Buffer }) =>
        call.write({ data: Buffer.concat([Buffer.from(`${String(id)}:`), data]) }),
      );
      call.on('end', () => call.end());
    },
  };
  grpc.addService(SecretsService, secrets);
  grpc.addService(SSHService, agents);
  const injector = grpc.createConnectionInjector(ServerCredentials.createInsecure());
  const listener = createServer((socket) => injector.injectConnection(socket));
  let socket: Socket;
  let calls: ConnectionCalls;

  before(async () => {
    listener.listen(0, '127.0.0.1');
    await once(listener, 'listening');
    socket = connect((listener.address() as AddressInfo).port, '127.0.0.1');
    await once(socket, 'connect');
    calls = new ConnectionCalls(socket);
  });

  after(() => {
    calls.close();
    listener.close();
    injector.destroy();
    grpc.forceShutdown();
  });

  it('makes unary calls with responses of any size', async () => {
    const { data } = await calls.unary(SecretsService.getSecret, { id: 'a' });
    expect(data.toString()).to.equal('of a');
    const big = await calls.unary(SecretsService.getSecret, { id: 'big' });
    expect(big.data.equals(Buffer.alloc(3_000_000, 7))).to.equal(true);
  });

  it("rejects with the other side's error", async () => {
    const error = await calls
      .unary(SecretsService.getSecret, { id: 'none' })
      .catch((reason: unknown) => reason);
    expect(error).to.include({ code: 'not-found', message: 'no säcret' });
  });

  it('streams in both directions', async () => {
    const call = calls.stream(SSHService.forwardAgent, { 'buildkit.ssh.id': 'x' });
    const heard: string[] = [];
    await call.send({ data: Buffer.from('1') });
    for await (const { data } of call) {
      heard.push(data.toString());
      if (heard.length === 3) call.end();
      else await call.send({ data: Buffer.from(String(heard.length + 1)) });
    }
    expect(heard).to.deep.equal(['x:1', 'x:2', 'x:3']);
  });

  it('ends a call that is cancelled, and one whose connection breaks', async () => {
    const abort = new AbortController();
    const cancelled = calls.stream(SSHService.forwardAgent, {}, abort.signal)[Symbol.asyncIterator]().next();
    abort.abort();
    expect(await cancelled.catch((error: unknown) => error)).to.include({ code: 'unavailable' });
    const broken = calls.stream(SSHService.forwardAgent, {})[Symbol.asyncIterator]().next();
    socket.destroy();
    expect(await broken.catch((error: unknown) => error)).to.include({ code: 'unavailable' });
    expect(() => calls.stream(SSHService.forwardAgent, {})).to.throw('the client disconnected');
  });
});
