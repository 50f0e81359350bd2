import { sizeOf } from '#libs/docker-api';
import { expect } from 'chai';
import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { DetachKeys, parseDetachKeys } from './detach-keys.js';
import { exposedPorts } from './exposed-ports.js';
import { frameLines, linePrefix } from './log-frames.js';
import { hostLineOf } from './request/container-config.js';
import { parseSystemNanoseconds } from './stats-route.js';
import { bridge } from './stream-bridge.js';
import { selectProcesses } from './top-route.js';
import { durationText } from './view/duration-text.js';

describe('durations in words', () => {
  const second = 1_000;
  const hour = 3_600 * second;
  for (const [ms, words] of [
    [0, 'Less than a second'],
    [second, '1 second'],
    [59 * second, '59 seconds'],
    [60 * second, 'About a minute'],
    [59 * 60 * second, '59 minutes'],
    [hour, 'About an hour'],
    [1.6 * hour, '2 hours'],
    [47 * hour, '47 hours'],
    [72 * hour, '3 days'],
    [24 * 15 * hour, '2 weeks'],
    [24 * 90 * hour, '3 months'],
    [24 * 800 * hour, '2 years'],
  ] as const) {
    it(words, () => expect(durationText(ms)).to.equal(words));
  }
});

describe('detach keys', () => {
  it('default to ctrl-p ctrl-q, and can be configured', () => {
    expect([...parseDetachKeys('')]).to.deep.equal([16, 17]);
    expect([...parseDetachKeys('ctrl-a,ctrl-\\,x')]).to.deep.equal([1, 28, 120]);
    expect(() => parseDetachKeys('ctrl-')).to.throw('Invalid detach keys');
    expect(() => parseDetachKeys('ab')).to.throw('Invalid detach keys');
  });
  it('are held back until the sequence no longer matches', () => {
    const keys = new DetachKeys('');
    expect(keys.filter(Buffer.from('a\x10')).data.toString()).to.equal('a');
    expect(keys.filter(Buffer.from('b\x10')).data.toString()).to.equal('\x10b');
    expect(keys.filter(Buffer.from('\x10'))).to.deep.equal({ data: Buffer.from('\x10'), detach: false });
    expect(keys.filter(Buffer.from('\x11rest')).detach).to.equal(true);
  });
});

describe('exposed ports', () => {
  const images = { find: () => ({ config: { ExposedPorts: { '53/udp': {} } } }) };
  const exposed = (shown: object | undefined): string[] =>
    exposedPorts({ images } as never, { image: {}, inspect: shown && { config: shown } } as never);

  it('are listed once, with a protocol', () => {
    expect(exposed({ ExposedPorts: { '80/tcp': {}, '80': {}, '443': {} } })).to.deep.equal([
      '443/tcp',
      '80/tcp',
    ]);
    expect(exposed(undefined)).to.deep.equal(['53/udp']);
  });
});

describe('small parsers and formatters', () => {
  it('parses hosts, sizes, times and counters', () => {
    expect(hostLineOf('db:10.0.0.1', '10.9.0.1')).to.equal('10.0.0.1 db');
    expect(hostLineOf('db=[fe80::1]', '')).to.equal('fe80::1 db');
    expect(() => hostLineOf('db', '')).to.throw('bad format');
    expect(hostLineOf('db:host-gateway', '10.9.0.1')).to.equal('10.9.0.1 db');
    expect(['64', '64k', '2m', '1g'].map((text) => sizeOf(text, ''))).to.deep.equal([
      64,
      65_536,
      2 << 20,
      1 << 30,
    ]);
    expect(() => sizeOf('big', 'size=big')).to.throw("invalid size: 'size=big'");
    expect(parseSystemNanoseconds('cpu  1 2 3 4 5 6 7 8 9 10\ncpu0 1\n')).to.equal(360_000_000);
  });
  it('frames log lines, each with the requested prefix', () => {
    const time = '2026-01-01T00:00:00.000000007Z';
    const lines = [
      { stream: 'stdout', time, data: Buffer.from('a\n') },
      { stream: 'stderr', time, data: Buffer.from('bee') },
    ] as const;
    const none = { timestamps: false, details: false, attributes: {} };
    const show = (tty: boolean, options: typeof none & { attributes: Record<string, string> }): string =>
      frameLines(lines, { tty, prefix: linePrefix(options) }).toString('latin1');
    expect(show(true, none)).to.equal('a\nbee');
    expect(show(false, none)).to.equal('\x01\0\0\0\0\0\0\x02a\n\x02\0\0\0\0\0\0\x03bee');
    expect(show(true, { ...none, timestamps: true, details: true })).to.equal(`${time}  a\n${time}  bee`);
    expect(show(false, { ...none, details: true })).to.equal(
      '\x01\0\0\0\0\0\0\x03 a\n\x02\0\0\0\0\0\0\x04 bee',
    );
    expect(show(true, { ...none, details: true, attributes: { b: 'x y', c: '1' } })).to.equal(
      'b=x+y,c=1 a\nb=x+y,c=1 bee',
    );
  });
  it('joins consecutive lines of one stream into a frame', () => {
    const lines = (['stdout', 'stdout', 'stderr', 'stdout'] as const).map((stream, at) => ({
      stream,
      time: '',
      data: Buffer.from(`${at}\n`),
    }));
    expect(frameLines(lines, { tty: false, joined: true }).toString('latin1')).to.equal(
      '\x01\0\0\0\0\0\0\x040\n1\n\x02\0\0\0\0\0\0\x022\n\x01\0\0\0\0\0\0\x023\n',
    );
    expect(frameLines(lines, { tty: true, joined: true }).toString()).to.equal('0\n1\n2\n3\n');
    expect(frameLines([], { tty: false, joined: true })).to.have.length(0);
  });
  it("keeps only the container's processes", () => {
    const output = 'UID PID CMD\nroot 1 init\nroot 22 sh -c  x y\n';
    expect(selectProcesses(output, new Set([22]))).to.deep.equal({
      Titles: ['UID', 'PID', 'CMD'],
      Processes: [['root', '22', 'sh -c x y']],
    });
    expect(() => selectProcesses('A B\n', new Set())).to.throw('PID');
  });
});

describe('a bridge between a connection and a process', () => {
  it('ends when the client hangs up, and leaves the process alone', async () => {
    const connection = new PassThrough();
    const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()];
    const outcome = bridge({
      connection,
      process: { stdin, stdout, stderr, ended: new Promise(() => undefined) },
      framed: false,
      detachable: true,
      stdin: true,
      stdout: true,
      stderr: true,
      detachKeys: '',
    });
    connection.destroy();
    expect(await outcome).to.equal('left');
    expect(stdout.destroyed).to.equal(false);
  });

  it('returns at once for a client that has already disconnected', async () => {
    const connection = new PassThrough();
    const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()];
    connection.destroy();
    await once(connection, 'close');
    const outcome = bridge({
      connection,
      process: { stdin, stdout, stderr, ended: new Promise(() => undefined) },
      framed: true,
      detachable: false,
      stdin: false,
      stdout: true,
      stderr: true,
      detachKeys: '',
    });
    expect(await outcome).to.equal('left');
  });

  it('closes stdin if the client closed its side before the process started', async () => {
    const connection = new PassThrough();
    const [stdin, stdout, stderr] = [new PassThrough(), new PassThrough(), new PassThrough()];
    connection.end();
    connection.resume();
    await once(connection, 'end');
    const outcome = bridge({
      connection,
      process: { stdin, stdout, stderr, ended: once(stdin, 'finish') },
      framed: true,
      detachable: false,
      stdin: true,
      stdout: false,
      stderr: false,
      detachKeys: '',
    });
    stdout.end();
    stderr.end();
    expect(await outcome).to.equal('ended');
  });
});
