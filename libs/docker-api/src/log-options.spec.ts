import { expect } from 'chai';
import { logDestinationOf } from './log-destinations.js';
import { logLimitsOf } from './log-options.js';

describe('log drivers that forward logs', () => {
  const endpoints: [driver: string, option: string, value: string, endpoint: object][] = [
    ['syslog', 'syslog-address', 'udp://logs.example', { kind: 'udp', host: 'logs.example', port: 514 }],
    ['syslog', 'syslog-address', 'tcp+tls://10.0.0.2:99', { kind: 'tls', host: '10.0.0.2', port: 99 }],
    ['syslog', 'syslog-address', 'unix:///run/log', { kind: 'unix', path: '/run/log' }],
    ['syslog', 'syslog-address', '', { kind: 'unixgram', path: '/dev/log' }],
    ['syslog', 'syslog-address', 'unixgram:///run/log', { kind: 'unixgram', path: '/run/log' }],
    ['journald', 'tag', 'x', { kind: 'unixgram', path: '/run/systemd/journal/socket' }],
    ['gelf', 'gelf-address', 'udp://[::1]:12201', { kind: 'udp', host: '::1', port: 12_201 }],
    ['fluentd', 'fluentd-address', '', { kind: 'tcp', host: '127.0.0.1', port: 24_224 }],
    ['fluentd', 'fluentd-address', 'logs:1', { kind: 'tcp', host: 'logs', port: 1 }],
  ];
  for (const [driver, option, value, endpoint] of endpoints) {
    it(`${option}=${value}`, () =>
      expect(logDestinationOf(driver, { [option]: value })?.endpoint).to.deep.equal(endpoint));
  }

  const refused: [driver: string, options: Record<string, string>, words: string][] = [
    ['syslog', { 'syslog-address': 'unixgram://log' }, 'a socket path must be absolute'],
    ['syslog', { 'syslog-address': 'http://x' }, 'must begin with udp://'],
    ['syslog', { 'syslog-address': 'udp://x', 'syslog-facility': 'moon' }, 'invalid syslog facility'],
    ['syslog', { 'syslog-address': 'udp://x', 'syslog-format': 'x' }, 'Invalid syslog format'],
    ['gelf', {}, 'gelf-address is a required parameter'],
    ['gelf', { 'gelf-address': 'udp://x' }, 'must be HOST:PORT'],
    ['gelf', { 'gelf-address': 'udp://x:1', 'gelf-compression-type': 'zip' }, 'invalid compression type'],
    ['fluentd', { 'fluentd-address': 'x:99999' }, 'must be HOST:PORT'],
    ['fluentd', { 'fluentd-retry-wait': '1' }, 'invalid fluentd-retry-wait "1": must be a duration'],
    ['gelf', { 'gelf-address': 'tcp://x:1', 'gelf-tcp-max-reconnect': '-1' }, 'must be a whole number'],
    ['fluentd', { 'fluentd-request-ack': 'true' }, "unknown log opt 'fluentd-request-ack'"],
    ['journald', { 'syslog-address': '' }, "unknown log opt 'syslog-address' for journald"],
    ['fluentd', { 'max-size': '1m' }, "unknown log opt 'max-size'"],
  ];
  for (const [driver, options, words] of refused) {
    it(`refuses ${driver} with ${JSON.stringify(options)}`, () =>
      expect(() => logLimitsOf(driver, options)).to.throw(words));
  }

  it('accepts the retry options that stack files use', () => {
    const fluentd = {
      'fluentd-async-connect': 'true',
      'fluentd-async-reconnect-interval': '500ms',
      'fluentd-buffer-limit': '8MB',
      'fluentd-max-retries': '30',
      'fluentd-retry-wait': '1m30s',
    };
    const gelf = {
      'gelf-address': 'tcp://x:1',
      'gelf-tcp-max-reconnect': '3',
      'gelf-tcp-reconnect-delay': '1',
    };
    expect(logLimitsOf('fluentd', fluentd)).to.deep.equal(logLimitsOf('fluentd'));
    expect(logLimitsOf('gelf', gelf)).to.deep.equal(logLimitsOf('fluentd'));
  });

  it("limits the node's local copy by the cache options", () => {
    expect(logLimitsOf('json-file', { 'cache-disabled': 'true' })).to.deep.equal(logLimitsOf());
    expect(logLimitsOf('fluentd', { 'cache-max-size': '1m', 'cache-max-file': '2' })).to.deep.equal({
      fileBytesMax: 1 << 20,
      filesMax: 2,
    });
  });
});
