import type { ContainerId } from '#libs/model';
import { expect } from 'chai';
import { linkedEnvironment, linkedHost, parseLink, shownLink, type ContainerLink } from './links.js';

const link: ContainerLink = {
  container: 'c'.repeat(64) as ContainerId,
  name: 'db-1',
  alias: 'my-db',
  address: '172.17.0.2',
  hostname: 'cccccccccccc',
  env: ['PATH=/bin', 'MODE=fast', 'EMPTY'],
  exposed: ['9000/udp', '80/tcp'],
};

describe('links', () => {
  it('are parsed in the forms that clients send and that inspect shows', () => {
    expect(parseLink('db')).to.deep.equal({ name: 'db', alias: 'db' });
    expect(parseLink('db:data')).to.deep.equal({ name: 'db', alias: 'data' });
    expect(parseLink(shownLink('web', link))).to.deep.equal({ name: 'db-1', alias: 'my-db' });
    for (const wrong of ['', 'a:b:c', ':b', 'a:'])
      expect(() => parseLink(wrong), wrong).to.throw(`bad format for links: ${wrong}`);
  });

  it('add a line to /etc/hosts, and environment variables', () => {
    expect(linkedHost(link)).to.equal('172.17.0.2 my-db cccccccccccc db-1');
    expect(linkedHost({ ...link, alias: 'db-1' })).to.equal('172.17.0.2 db-1 cccccccccccc');
    expect(linkedEnvironment('web', link)).to.deep.equal([
      'MY_DB_PORT=tcp://172.17.0.2:80',
      'MY_DB_PORT_80_TCP=tcp://172.17.0.2:80',
      'MY_DB_PORT_80_TCP_ADDR=172.17.0.2',
      'MY_DB_PORT_80_TCP_PORT=80',
      'MY_DB_PORT_80_TCP_PROTO=tcp',
      'MY_DB_PORT_9000_UDP=udp://172.17.0.2:9000',
      'MY_DB_PORT_9000_UDP_ADDR=172.17.0.2',
      'MY_DB_PORT_9000_UDP_PORT=9000',
      'MY_DB_PORT_9000_UDP_PROTO=udp',
      'MY_DB_NAME=/web/my-db',
      'MY_DB_ENV_MODE=fast',
    ]);
  });
});
