/** Parses `--log-opt` into a destination, for log drivers that forward logs. Does no I/O. */
import { EnxameError, invalidArgument } from '#libs/model';

export type LogEndpoint =
  | { kind: 'udp' | 'tcp' | 'tls'; host: string; port: number }
  | { kind: 'unix' | 'unixgram'; path: string }
  | { kind: 'plugin'; name: string };

/** `ca`, `cert` and `key` are file paths on the node. */
export interface LogTls {
  ca?: string;
  cert?: string;
  key?: string;
  skipVerify: boolean;
}

export const syslogFormats = ['', 'rfc3164', 'rfc5424', 'rfc5424micro'] as const;
export type SyslogFormat = (typeof syslogFormats)[number];

export type LogDestination = { tag: string } & (
  | { driver: 'syslog'; endpoint: LogEndpoint; facility: number; format: SyslogFormat; tls: LogTls }
  | { driver: 'gelf'; endpoint: LogEndpoint; compression: 'gzip' | 'zlib' | 'none'; level: number }
  | { driver: 'journald' | 'plugin'; endpoint: LogEndpoint }
  | { driver: 'fluentd'; endpoint: LogEndpoint; hasFractions: boolean }
);

type Options = Readonly<Record<string, string>>;

const defaultTag = '{{.ID}}';
/** The node's local syslog socket, whether journald or another daemon listens on it. */
const syslogSocket = '/dev/log';
const journalSocket = '/run/systemd/journal/socket';

/** Facilities indexed by their number (RFC 5424, 6.2.1). The empty entries cannot be selected by name. */
const facilities = [
  'kern',
  'user',
  'mail',
  'daemon',
  'auth',
  'syslog',
  'lpr',
  'news',
  'uucp',
  'cron',
  'authpriv',
  'ftp',
  '',
  '',
  '',
  '',
  ...Array.from({ length: 8 }, (_, i) => `local${i}`),
];

/** Drivers that do not forward logs. Any other unknown name is taken for a plugin. */
const ownDrivers = ['', 'json-file', 'local', 'none'];

/** Returns undefined if the driver does not forward logs. Throws `invalid-argument` for an invalid option. */
export function logDestinationOf(driver: string, options: Options): LogDestination | undefined {
  const tag = options['tag'] || defaultTag;
  switch (driver) {
    case 'syslog':
      return { driver, tag, ...syslogOf(options) };
    case 'gelf':
      return { driver, tag, ...gelfOf(options) };
    case 'journald':
      return { driver, tag, endpoint: { kind: 'unixgram', path: journalSocket } };
    case 'fluentd':
      return { driver, tag, ...fluentdOf(options) };
    default:
      if (ownDrivers.includes(driver)) return undefined;
      return { driver: 'plugin', tag, endpoint: { kind: 'plugin', name: driver } };
  }
}

function syslogOf(options: Options): Omit<Extract<LogDestination, { driver: 'syslog' }>, 'driver' | 'tag'> {
  const address = options['syslog-address'] || `unixgram://${syslogSocket}`;
  const endpoint = endpointOf(address, 'syslog-address', {
    udp: 514,
    tcp: 514,
    'tcp+tls': 6514,
    unix: 0,
    unixgram: 0,
  });
  const wanted = options['syslog-facility'] ?? 'daemon';
  const facility = /^\d{1,2}$/.test(wanted) ? Number(wanted) : facilities.indexOf(wanted);
  if (wanted === '' || facility < 0 || facility >= facilities.length)
    throw invalidArgument('invalid syslog facility');
  const format = syslogFormats.find((each) => each === (options['syslog-format'] ?? ''));
  if (format === undefined) throw invalidArgument('Invalid syslog format');
  const path = (name: string): string | undefined => options[`syslog-tls-${name}`] || undefined;
  const [ca, cert, key] = ['ca-cert', 'cert', 'key'].map(path);
  return {
    endpoint,
    facility,
    format,
    tls: {
      ...(ca === undefined ? {} : { ca }),
      ...(cert === undefined ? {} : { cert }),
      ...(key === undefined ? {} : { key }),
      // As in Docker, any non-empty value means true.
      skipVerify: (options['syslog-tls-skip-verify'] ?? '') !== '',
    },
  };
}

const duration = { pattern: /^(0|(\d+(\.\d+)?(ns|us|\u00b5s|ms|s|m|h))+)$/, words: 'a duration such as 1s' };
const count = { pattern: /^\d+$/, words: 'a whole number' };

/**
 * Options for the retries and buffers of Docker's drivers. They have no effect in Enxame, where lines stay on the node
 * until they are sent. Values that Docker rejects are still rejected.
 */
const retryOptions: Readonly<Record<string, { pattern: RegExp; words: string }>> = {
  'fluentd-async-reconnect-interval': duration,
  'fluentd-buffer-limit': { pattern: /^\d+(\.\d+)? ?([kmgtp]i?)?b?$/i, words: 'a size such as 1MB' },
  'fluentd-max-retries': count,
  'fluentd-read-timeout': duration,
  'fluentd-retry-wait': duration,
  'fluentd-write-timeout': duration,
  'gelf-tcp-max-reconnect': count,
  'gelf-tcp-reconnect-delay': count,
};

function checkRetryOptions(options: Options): void {
  for (const [name, { pattern, words }] of Object.entries(retryOptions)) {
    const value = options[name] ?? '';
    if (value !== '' && !pattern.test(value))
      throw invalidArgument(`invalid ${name} ${JSON.stringify(value)}: must be ${words}`);
  }
}

function gelfOf(options: Options): Omit<Extract<LogDestination, { driver: 'gelf' }>, 'driver' | 'tag'> {
  const address = options['gelf-address'] ?? '';
  if (address === '') throw invalidArgument('gelf-address is a required parameter');
  const endpoint = endpointOf(address, 'gelf-address', { udp: undefined, tcp: undefined });
  const asked = options['gelf-compression-type'] ?? 'gzip';
  const compression = (['gzip', 'zlib', 'none'] as const).find((each) => each === asked);
  if (compression === undefined)
    throw invalidArgument(
      `gelf: invalid compression type ${JSON.stringify(asked)}, must be gzip, zlib or none`,
    );
  const level = Number(options['gelf-compression-level'] ?? 1);
  if (!Number.isInteger(level) || level < -1 || level > 9)
    throw invalidArgument('gelf: gelf-compression-level must be from -1 to 9');
  checkRetryOptions(options);
  return { endpoint, compression, level };
}

function fluentdOf(options: Options): Omit<Extract<LogDestination, { driver: 'fluentd' }>, 'driver' | 'tag'> {
  const address = options['fluentd-address'] || '127.0.0.1:24224';
  const endpoint = endpointOf(address.includes('://') ? address : `tcp://${address}`, 'fluentd-address', {
    tcp: 24224,
    tls: 24224,
    unix: 0,
  });
  checkRetryOptions(options);
  const hasFractions = /^(1|t|true)$/i.test(options['fluentd-sub-second-precision'] ?? '');
  return { endpoint, hasFractions };
}

/** `kinds` maps each allowed scheme to its default port, or to undefined if the port is required. */
function endpointOf(
  text: string,
  option: string,
  kinds: Readonly<Record<string, number | undefined>>,
): LogEndpoint {
  const wrong = (why: string): EnxameError =>
    invalidArgument(`invalid ${option} ${JSON.stringify(text)}: ${why}`);
  const [, scheme = '', rest = ''] = /^([a-z+]+):\/\/(.*)$/.exec(text) ?? [];
  if (!Object.hasOwn(kinds, scheme)) throw wrong(`must begin with ${Object.keys(kinds).join('://, ')}://`);
  if (scheme === 'unix' || scheme === 'unixgram') {
    if (!rest.startsWith('/')) throw wrong('a socket path must be absolute');
    return { kind: scheme, path: rest };
  }
  const match = /^(\[[0-9a-f:.]+\]|[^\s/:@[\]]+)(?::(\d{1,5}))?\/?$/i.exec(rest);
  const port = Number(match?.[2] ?? kinds[scheme] ?? 0);
  if (match?.[1] === undefined || port < 1 || port > 65_535) throw wrong('must be HOST:PORT');
  const host = match[1].replace(/^\[|\]$/g, '');
  const kind = scheme === 'tcp+tls' || scheme === 'tls' ? 'tls' : scheme === 'udp' ? 'udp' : 'tcp';
  return { kind, host, port };
}
