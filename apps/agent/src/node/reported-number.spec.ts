import type { ContainerNetwork } from '#libs/runtime';
import { expect } from 'chai';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fetchNumber, taskAddressOf } from './reported-number.js';

describe('the number that a task reports', () => {
  it('is a plain number, and a redirect is not followed', async () => {
    const answers: Record<string, string> = {
      '/count': '42.5\r\n',
      '/json': '{"a":1}',
      '/empty': '',
      '/long': '1'.repeat(5_000),
    };
    const server = createServer(({ url = '' }, response) => {
      if (url === '/moved') response.writeHead(302, { location: '/count' }).end();
      else if (url in answers) response.end(answers[url]);
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const target = {
      host: '127.0.0.1',
      localAddress: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
    };
    const ask = (path: string, timeoutMs = 60_000) =>
      fetchNumber({ ...target, path, timeoutMs }).catch(({ message }: Error) => message);
    const results = await Promise.all([
      ...[...Object.keys(answers), '/moved'].map((path) => ask(path)),
      ask('/silent', 50),
    ]);
    server.close();
    expect(results).to.deep.equal([
      42.5,
      'the answer must be a plain number, 0 or more',
      'the answer must be a plain number, 0 or more',
      'the answer is too long to be a number',
      'status 302',
      'no answer within 0.05 s',
    ]);
  });

  it('is requested only from an address that reaches the container', () => {
    const addressOf = (...interfaces: object[]) =>
      taskAddressOf({ interfaces } as ContainerNetwork, (address) => address === '10.0.0.1');
    const others = [
      { address: '10.0.0.1' },
      { address: '127.0.0.5' },
      { address: '10.0.0.3', parent: {} },
      { address: '' },
    ];
    expect(addressOf(...others, { address: '10.0.0.2' })).to.equal('10.0.0.2');
    expect(() => addressOf(...others)).to.throw('no address that its node can reach');
  });
});
