import { expect } from 'chai';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { probeSilentNode } from './silent-node.js';

describe('a silent node', () => {
  it('counts as stopped only once its machine refuses connections', async () => {
    const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const node = { status: { state: 'down' as const, message: '', address: '127.0.0.1', enginePort: port } };
    expect(await probeSilentNode(node)).to.equal(undefined);
    await once(server.close(), 'close');
    expect(await probeSilentNode(node)).to.equal('stopped');
  });
});
