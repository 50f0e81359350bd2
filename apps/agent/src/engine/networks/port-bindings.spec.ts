import { atOnce } from '#libs/concurrency';
import { describeError, type ContainerInterface } from '#libs/model';
import type { ContainerPort } from '#libs/runtime';
import { expect } from 'chai';
import { choosePorts, openPorts, PortIndex, refuseUnreachable, type PortRequest } from './port-bindings.js';

const taken: Pick<ContainerPort, 'protocol' | 'hostAddress' | 'hostPort'>[] = [
  { protocol: 'tcp', hostPort: 8000 },
  { protocol: 'tcp', hostPort: 32_768 },
  { protocol: 'udp', hostAddress: '127.0.0.1', hostPort: 32_769 },
];

function words(request: Partial<PortRequest>): string {
  try {
    const asked = { bindings: {}, publishAll: false, exposed: [], ...request };
    const ports = atOnce(choosePorts(asked, (port) => new PortIndex(taken).has(port)));
    return ports
      .map((port) => `${port.hostAddress ?? '*'}:${port.hostPort}->${port.containerPort}/${port.protocol}`)
      .join(' ');
  } catch (error) {
    return describeError(error);
  }
}

const at = (HostPort: string, HostIp = ''): { HostIp: string; HostPort: string }[] => [{ HostIp, HostPort }];

describe('port bindings', () => {
  const table: [what: string, request: Partial<PortRequest>, expected: string][] = [
    ['nothing', {}, ''],
    ['a number', { bindings: { '80/tcp': at('8080') } }, '*:8080->80/tcp'],
    ['tcp unless said otherwise', { bindings: { '80': at('8080') } }, '*:8080->80/tcp'],
    ['a number that is taken: seen at the start', { bindings: { '80/tcp': at('8000') } }, '*:8000->80/tcp'],
    ['every address by its name', { bindings: { '80/tcp': at('8080', '0.0.0.0') } }, '0.0.0.0:8080->80/tcp'],
    ['one address', { bindings: { '53/udp': at('5353', '127.0.0.1') } }, '127.0.0.1:5353->53/udp'],
    ['the first that is free of a range', { bindings: { '80/tcp': at('8000-8002') } }, '*:8001->80/tcp'],
    ['any', { bindings: { '80/tcp': at('') } }, '*:32769->80/tcp'],
    ['any, when the list is empty', { bindings: { '80/tcp': [] } }, '*:32769->80/tcp'],
    ['any, where one address has it', { bindings: { '53/udp': at('') } }, '*:32768->53/udp'],
    [
      'two for one port',
      { bindings: { '80/tcp': [...at('8080'), ...at('8081', '10.0.0.1')] } },
      '*:8080->80/tcp 10.0.0.1:8081->80/tcp',
    ],
    [
      'numbers before what may be any',
      { bindings: { '80/tcp': at(''), '81/tcp': at('32769') } },
      '*:32770->80/tcp *:32769->81/tcp',
    ],
    [
      'all that are exposed and not bound',
      { publishAll: true, bindings: { '80/tcp': at('8080') }, exposed: ['80/tcp', '443/tcp'] },
      '*:8080->80/tcp *:32769->443/tcp',
    ],
    [
      'a range without a free port',
      { bindings: { '80/tcp': at('8000-8000'), '81/tcp': at('8000-8000') } },
      '*:8000->80/tcp *:8000->81/tcp',
    ],
    ['no port', { bindings: { 'http/tcp': at('80') } }, 'invalid port specification: "http/tcp"'],
    ['a protocol nobody has', { bindings: { '80/icmp': at('80') } }, 'invalid port specification: "80/icmp"'],
    ['a port too high', { bindings: { '80/tcp': at('65536') } }, 'invalid port specification: "65536"'],
    [
      'a range the wrong way round',
      { bindings: { '80/tcp': at('9-8') } },
      'invalid port specification: "9-8"',
    ],
    ['no address', { bindings: { '80/tcp': at('80', 'here') } }, 'invalid IP address: here'],
    ['an IPv6 address', { bindings: { '80/tcp': at('80', 'FD00:0::1') } }, 'fd00::1:80->80/tcp'],
    [
      'any, where the other family has it',
      { bindings: { '53/udp': at('32769-32770', '::') } },
      ':::32769->53/udp',
    ],
    [
      'the address of their network',
      { hostAddress: '127.0.0.1', bindings: { '80/tcp': [...at('80'), ...at('81', '::')] } },
      '127.0.0.1:80->80/tcp :::81->80/tcp',
    ],
    ['no list', { bindings: { '80/tcp': 80 } }, 'invalid HostConfig.PortBindings: values must be lists'],
  ];
  for (const [what, request, expected] of table) {
    it(what, () => expect(words(request)).to.equal(expected));
  }

  it('are shown for both families if the node or the container has both, and not at all on a parent device', () => {
    const port: ContainerPort = { protocol: 'tcp', containerPort: 80, hostPort: 8080 };
    const ipv4 = { address: '10.0.0.5' } as ContainerInterface;
    const both = { ...ipv4, ipv6: { address: 'fd00::5' } } as ContainerInterface;
    const shown = (
      link: ContainerInterface,
      answersIpv6: boolean,
      protocol: 'tcp' | 'sctp' = 'tcp',
    ): unknown =>
      openPorts(
        {
          ports: [
            { ...port, protocol },
            { ...port, hostAddress: '127.0.0.1' },
          ],
          interfaces: [link],
        },
        { answersIpv6: () => answersIpv6 },
      ).map(({ hostAddress }) => hostAddress);
    expect(shown(ipv4, true)).to.deep.equal([undefined, '::', '127.0.0.1']);
    expect(shown(ipv4, true, 'sctp')).to.deep.equal([undefined, '127.0.0.1']);
    expect(shown(ipv4, false)).to.deep.equal([undefined, '127.0.0.1']);
    expect(shown(both, false, 'sctp')).to.deep.equal([undefined, '::', '127.0.0.1']);
    expect(shown({ ...both, parent: {} } as ContainerInterface, true), 'beyond a device').to.deep.equal([]);
    const asked = (hostAddress: string, protocol: 'tcp' | 'sctp', link: ContainerInterface) => (): void =>
      refuseUnreachable([{ ...port, protocol, hostAddress }], [link]);
    asked('::1', 'tcp', ipv4)();
    asked('::', 'sctp', both)();
    expect(asked('::', 'sctp', ipv4)).to.throw('an IPv6 network');
    expect(asked('::1', 'sctp', both)).to.throw('cannot publish SCTP ports on ::1');
  });

  it('are allocated for tens of thousands of ports', () => {
    const exposed = Array.from({ length: 20_000 }, (_none, at) => `${at + 1}/udp`);
    const ports = atOnce(choosePorts({ bindings: {}, publishAll: true, exposed }, () => false));
    expect(ports.at(-1)).to.deep.equal({ protocol: 'udp', containerPort: 20_000, hostPort: 52_767 });
  });

  it('fail if a range has no free port', () => {
    const full = (): ContainerPort[] =>
      atOnce(
        choosePorts({ bindings: { '80/tcp': at('8000-8001') }, publishAll: false, exposed: [] }, () => true),
      );
    expect(full).to.throw('all ports are allocated');
  });
});
