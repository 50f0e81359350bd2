import { expect } from 'chai';
import fc from 'fast-check';
import { parseListeners } from './port-holders.js';

describe('listening sockets', () => {
  it('are read from ss, without those for IPv6 alone', () => {
    const text = `tcp LISTEN 0 128 0.0.0.0:22 0.0.0.0:* users:(("sshd",pid=612,fd=3))
tcp LISTEN 0 128 [::]:22 [::]:* users:(("sshd",pid=612,fd=4))
udp UNCONN 0 0 127.0.0.53%lo:53 0.0.0.0:* users:(("systemd-resolve",pid=401,fd=13))
tcp LISTEN 0 511 *:80 *:* users:(("my \u001b[1mserver",pid=7,fd=6),("worker",pid=8,fd=6))
tcp LISTEN 0 50 [::ffff:127.0.0.1]:9200 *:*
udp UNCONN 0 0 0.0.0.0:4789 0.0.0.0:*
`;
    expect(parseListeners(text)).to.deep.equal([
      { protocol: 'tcp', port: 22, holder: 'sshd (pid 612)' },
      { protocol: 'udp', port: 53, address: '127.0.0.53', holder: 'systemd-resolve (pid 401)' },
      { protocol: 'tcp', port: 80, holder: 'my ?[1mserver (pid 7)' },
      { protocol: 'tcp', port: 9200, address: '127.0.0.1', holder: 'another program' },
      { protocol: 'udp', port: 4789, holder: 'another program' },
    ]);
  });

  it('keep their port and a printable holder, whatever the process is called', () => {
    const property = fc.property(fc.string({ unit: 'binary', maxLength: 15 }), (name) => {
      const listeners = parseListeners(`tcp LISTEN 0 5 *:80 *:* users:(("${name}",pid=7,fd=3))`);
      expect(listeners.map(({ port }) => port)).to.deep.equal([80]);
      expect(listeners[0]!.holder).to.match(/^[ -~]+$/);
    });
    fc.assert(property, { seed: 22 });
  });
});
