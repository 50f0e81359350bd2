/** Validates `--log-driver` and `--log-opt` for containers and services. */
import { invalidArgument } from '#libs/model';
import { logDestinationOf } from './log-destinations.js';
import { sizeOf } from './size.js';

/** Default limits, so that no log can fill the disk. */
const fileBytesDefault = 10 * 1024 * 1024;
const filesDefault = 3;
const localFileBytesDefault = 20 * 1024 * 1024;
const localFilesDefault = 5;

const sharedOptions = ['max-size', 'max-file', 'compress', 'mode', 'max-buffer-size'];
const describing = ['labels', 'labels-regex', 'env', 'env-regex', 'tag'];
/**
 * Options for the local cache of a forwarding driver. Lines stay in the cache until they are sent, and `docker logs`
 * reads them there. The other drivers accept these options too.
 */
const cacheOptions = ['cache-disabled', 'cache-max-size', 'cache-max-file', 'cache-compress'];
const sentOptions = ['mode', 'max-buffer-size', ...describing];
const knownOptions: Readonly<Record<string, readonly string[]>> = {
  'json-file': [...sharedOptions, ...describing],
  local: [...sharedOptions, ...describing],
  none: ['mode', 'max-buffer-size'],
  syslog: [
    ...sentOptions,
    ...['address', 'facility', 'format', 'tls-ca-cert', 'tls-cert', 'tls-key', 'tls-skip-verify'].map(
      (name) => `syslog-${name}`,
    ),
  ],
  gelf: [
    ...sentOptions,
    ...['address', 'compression-type', 'compression-level', 'tcp-max-reconnect', 'tcp-reconnect-delay'].map(
      (name) => `gelf-${name}`,
    ),
  ],
  journald: sentOptions,
  fluentd: [
    ...sentOptions,
    ...['address', 'async', 'async-connect', 'async-reconnect-interval', 'sub-second-precision'].map(
      (name) => `fluentd-${name}`,
    ),
    ...['buffer-limit', 'max-retries', 'retry-wait', 'read-timeout', 'write-timeout'].map(
      (name) => `fluentd-${name}`,
    ),
  ],
};

export interface LogLimits {
  driver?: 'none';
  fileBytesMax: number;
  filesMax: number;
}

/** `isPlugin` tells whether a plugin with this name exists. A plugin defines its own options. */
export function logLimitsOf(
  driver = 'json-file',
  options: Readonly<Record<string, string>> = {},
  isPlugin: (name: string) => boolean = () => false,
): LogLimits {
  const known = Object.hasOwn(knownOptions, driver) ? knownOptions[driver] : undefined;
  if (known === undefined && !isPlugin(driver)) {
    throw invalidArgument(`logger: no log driver named '${driver}' is registered`);
  }
  for (const name of Object.keys(options)) {
    if (known?.includes(name) === false && !cacheOptions.includes(name))
      throw invalidArgument(`unknown log opt '${name}' for ${driver} log driver`);
  }
  const isSent = logDestinationOf(driver, options) !== undefined;
  const isLocal = driver === 'local' || isSent;
  if (driver === 'none') return { driver: 'none', fileBytesMax: fileBytesDefault, filesMax: 1 };
  const size = options[isSent ? 'cache-max-size' : 'max-size'];
  const files = options[isSent ? 'cache-max-file' : 'max-file'];
  const filesMax = files === undefined ? (isLocal ? localFilesDefault : filesDefault) : Number(files);
  if (!Number.isInteger(filesMax) || filesMax < 1) throw invalidArgument(`max-file cannot be less than 1`);
  if (size === undefined)
    return { fileBytesMax: isLocal ? localFileBytesDefault : fileBytesDefault, filesMax };
  const fileBytesMax = size === '-1' ? Number.MAX_SAFE_INTEGER : sizeOf(size, `max-size=${size}`);
  if (fileBytesMax <= 0) throw invalidArgument('max-size must be a positive number');
  return { fileBytesMax, filesMax };
}
