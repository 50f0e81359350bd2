import { buildkit, ConnectionCalls } from '#libs/rpc';
import { credentials, Server, ServerCredentials, type ServerDuplexStream } from '@grpc/grpc-js';
import { expect } from 'chai';
import { connect, createServer, type AddressInfo } from 'node:net';
import { once } from 'node:events';
import { duplexOfAnswered } from './byte-messages.js';

const { BytesMessage, ControlService } = buildkit.control;
const { SecretsService } = buildkit.secrets;

describe('a connection tunnelled through a gRPC call', () => {
  it('carries calls of any size to the client that opened it', async () => {
    const big = Buffer.alloc(3_000_000, 'abcdefg');
    const client = new Server();
    const secrets: buildkit.secrets.SecretsServer = {
      getSecret: (call, callback) =>
        callback(null, { data: Buffer.concat([Buffer.from(call.request.id), big]) }),
    };
    client.addService(SecretsService, secrets);
    const injector = client.createConnectionInjector(ServerCredentials.createInsecure());

    const node = new Server();
    const arrival = new Promise<ConnectionCalls>((resolve) => {
      const session = {
        session: (call: ServerDuplexStream<{ data: Buffer }, { data: Buffer }>) =>
          resolve(new ConnectionCalls(duplexOfAnswered(call))),
      };
      node.addService({ session: ControlService.session }, session);
    });
    const port = await new Promise<number>((resolve, reject) =>
      node.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, bound) =>
        error === null ? resolve(bound) : reject(error),
      ),
    );
    const control = new buildkit.control.ControlClient(`127.0.0.1:${port}`, credentials.createInsecure());
    const call = control.session();
    // The client's end is a real socket, as in real clients.
    const listener = createServer((socket) => {
      socket.on('data', (data) => call.write(BytesMessage.fromPartial({ data })));
      call.on('data', ({ data }: { data: Buffer }) => socket.write(data));
      call.on('error', () => socket.destroy());
    }).listen(0, '127.0.0.1');
    await once(listener, 'listening');
    injector.injectConnection(connect((listener.address() as AddressInfo).port, '127.0.0.1'));

    const calls = await arrival;
    try {
      const answers = await Promise.all(
        ['a', 'b'].map((id) => calls.unary(SecretsService.getSecret, { id })),
      );
      expect(answers.map(({ data }) => data.subarray(0, 1).toString())).to.deep.equal(['a', 'b']);
      expect(answers.every(({ data }) => data.subarray(1).equals(big))).to.equal(true);
    } finally {
      calls.close();
      call.cancel();
      control.close();
      listener.close();
      injector.destroy();
      client.forceShutdown();
      node.forceShutdown();
    }
  });
});
