import { logDestinationOf } from '#libs/docker-api';
import { expect } from 'chai';
import { gunzipSync } from 'node:zlib';
import { encoderOf } from './encoder.js';
import { datagramsOf } from './gelf.js';
import { messageOf, messagesOf, tagOf, type LogSource } from './log-message.js';

const container = {
  containerId: '0123456789abcdef'.repeat(4),
  containerName: 'web',
  imageId: `sha256:${'ab'.repeat(32)}`,
  imageName: 'shop/web:1',
  command: 'serve now',
  createdAtMs: 0,
  hostname: 'm1',
};
const source: LogSource = { ...container, tag: 'shop', attributes: { tier: 'front', id: '7' } };
const line = messageOf({
  stream: 'stderr',
  time: '2026-01-02T03:04:05.123456789Z',
  data: Buffer.from('ä b\n'),
});
const encoded = (driver: string, options: Record<string, string>): Buffer =>
  Buffer.concat(encoderOf(logDestinationOf(driver, options)!, source)(line));

describe('the message that a log driver sends', () => {
  const zone = process.env['TZ'];
  beforeEach(() => void (process.env['TZ'] = 'UTC'));
  after(() => {
    if (zone === undefined) delete process.env['TZ'];
    else process.env['TZ'] = zone;
  });

  it("has the machine's local time in syslog stamps without a zone", () => {
    process.env['TZ'] = 'America/New_York';
    expect(encoded('syslog', {}).toString()).to.include('>Jan  1 22:04:05 ');
  });

  it('numbers the pieces of a long line, per stream', () => {
    const next = messagesOf(container.containerId);
    const messages = ['one', 'other\n', 'two', 'end\n', 'whole\n', 'again'].map((text, i) =>
      next({
        stream: i === 1 ? 'stderr' : 'stdout',
        time: `2026-01-02T03:04:0${i}.000000000Z`,
        data: Buffer.from(text),
      }),
    );
    expect(messages.map(({ piece }) => piece?.ordinal)).to.deep.equal([1, undefined, 2, 3, undefined, 1]);
    const id = messages[0]!.piece!.id;
    expect(messages.map(({ piece }) => piece?.id === id)).to.deep.equal([
      true,
      false,
      true,
      true,
      false,
      false,
    ]);
    const sent = (driver: string, at: number): string =>
      Buffer.concat(encoderOf(logDestinationOf(driver, {})!, source)(messages[at]!)).toString('latin1');
    expect(sent('fluentd', 2)).to.match(
      new RegExp(`partial_message.true.partial_id.{5}${id}.partial_ordinal.2.partial_last.false$`),
    );
    expect(sent('fluentd', 3)).to.match(/partial_message.true.*partial_last.true$/);
    expect(sent('journald', 3))
      .to.include(`CONTAINER_PARTIAL_ID=${id}\nCONTAINER_PARTIAL_ORDINAL=3\nCONTAINER_PARTIAL_LAST=true\n`)
      .and.not.include('PARTIAL_MESSAGE');
    expect(sent('shop-logs', 3)).to.include(`\x20\x01\x2a\x46\x08\x01\x12\x40${id}\x18\x03`);
    expect(sent('fluentd', 4)).to.not.include('partial');
  });

  const syslog: [Record<string, string>, string][] = [
    [{}, '<27>Jan  2 03:04:05 shop[0123456789ab]: ä b'],
    [
      { 'syslog-address': 'udp://h', 'syslog-format': 'rfc3164' },
      '<27>Jan  2 03:04:05 m1 shop[0123456789ab]: ä b',
    ],
    [
      { 'syslog-address': 'tcp://h', 'syslog-facility': 'local3' },
      '<155>Jan  2 03:04:05 shop[0123456789ab]: ä b\n',
    ],
    [
      { 'syslog-address': 'udp://h', 'syslog-format': 'rfc5424' },
      '<27>1 2026-01-02T03:04:05Z m1 shop 0123456789ab shop - ä b',
    ],
    [
      { 'syslog-address': 'tcp+tls://h', 'syslog-format': 'rfc5424micro' },
      '66 <27>1 2026-01-02T03:04:05.123456Z m1 shop 0123456789ab shop - ä b',
    ],
  ];
  for (const [options, expected] of syslog) {
    it(`is syslog with ${JSON.stringify(options)}`, () =>
      expect(encoded('syslog', options).toString()).to.equal(expected));
  }

  it('is a journal entry, in which a value with newlines is length-prefixed', () => {
    const tiers = { ...source, attributes: { 'com.shop-tier': 'a\nb', _hidden: '1' } };
    const [entry] = encoderOf(logDestinationOf('journald', {})!, tiers)({ ...line, isPartial: true });
    expect(entry?.toString()).to.equal(
      [
        'COM_SHOP_TIER',
        '\x03\0\0\0\0\0\0\0a\nb',
        'HIDDEN=1',
        'CONTAINER_ID=0123456789ab',
        `CONTAINER_ID_FULL=${container.containerId}`,
        'CONTAINER_NAME=web',
        'CONTAINER_TAG=shop',
        'IMAGE_NAME=shop/web:1',
        'SYSLOG_IDENTIFIER=shop',
        'SYSLOG_TIMESTAMP=2026-01-02T03:04:05.123456789Z',
        'CONTAINER_PARTIAL_MESSAGE=true',
        'PRIORITY=3',
        'MESSAGE=ä b',
        '',
      ].join('\n'),
    );
  });

  it('is GELF, compressed over UDP and terminated by a zero byte over TCP', () => {
    const text = gunzipSync(encoded('gelf', { 'gelf-address': 'udp://h:12201' })).toString();
    expect(text).to.match(/"timestamp":1767323045\.123}$/);
    expect(JSON.parse(text)).to.deep.include({
      version: '1.1',
      host: 'm1',
      short_message: 'ä b',
      level: 3,
      _container_name: 'web',
      _tag: 'shop',
      _tier: 'front',
      __id: '7',
    });
    expect(encoded('gelf', { 'gelf-address': 'tcp://h:12201' }).toString()).to.equal(`${text}\0`);
  });

  it('is split over as many datagrams as GELF allows', () => {
    const id = Buffer.from('12345678');
    const message = Buffer.alloc(3000, 'x');
    const chunks = datagramsOf(message, id) ?? [];
    expect(chunks.map((chunk) => [...chunk.subarray(0, 2), ...chunk.subarray(10, 12)])).to.deep.equal([
      [0x1e, 0x0f, 0, 3],
      [0x1e, 0x0f, 1, 3],
      [0x1e, 0x0f, 2, 3],
    ]);
    expect(Buffer.concat(chunks.map((chunk) => chunk.subarray(12)))).to.deep.equal(message);
    expect(datagramsOf(Buffer.alloc(200_000), id)).to.equal(undefined);
  });

  it("is Fluentd's message, in MessagePack", () => {
    const bytes = encoded('fluentd', { 'fluentd-sub-second-precision': 'true' });
    // [tag, EventTime, {6 entries}]
    expect(bytes.subarray(0, 17).toString('hex')).to.equal('93a473686f70d700695735a5075bcd1586');
    expect(
      bytes.includes(
        Buffer.concat([Buffer.from([0xa3]), Buffer.from('log'), Buffer.from([0xa4]), line.text]),
      ),
    ).to.equal(true);
    expect(encoded('fluentd', {}).subarray(6, 11).toString('hex')).to.equal('ce695735a5');
  });

  it('is a length-prefixed protobuf entry for plugins', () => {
    const entry = encoded('shop-logs', {});
    expect(entry.readUInt32BE(0)).to.equal(entry.length - 4);
    // source: "stderr", time_nano: 1767323045123456789, line: "ä b"
    expect(entry.subarray(4).toString('hex')).to.equal(
      `0a06${Buffer.from('stderr').toString('hex')}1095fec79fa2deb2c3181a04${Buffer.from('ä b').toString('hex')}`,
    );
  });

  it("has the tag from the user's template", () => {
    expect(tagOf('{{.ID}}', container)).to.equal('0123456789ab');
    expect(tagOf('{{.ImageName}}/{{.Name}}', container)).to.equal('shop/web:1/web');
    expect(() => tagOf('{{.Nome}}', container)).to.throw('Nome');
  });
});
