/** Encodes lines of a container for its log driver. */
import type { LogDestination, LogEndpoint } from '#libs/docker-api';
import { randomBytes } from 'node:crypto';
import { deflateSync, gzipSync } from 'node:zlib';
import { fluentdMessage } from './fluentd.js';
import { datagramsOf, gelfMessage } from './gelf.js';
import { journalEntry } from './journald.js';
import type { LogMessage, LogSource } from './log-message.js';
import { pluginEntry } from './plugin.js';
import { framed, syslogMessage } from './syslog.js';

const gelfIdBytes = 8;

const isDatagram = ({ kind }: LogEndpoint): boolean => kind === 'udp' || kind === 'unixgram';

/** Returns a function that encodes one line into messages. An empty list means that the line cannot be sent. */
export function encoderOf(destination: LogDestination, source: LogSource): (message: LogMessage) => Buffer[] {
  switch (destination.driver) {
    case 'syslog': {
      const { endpoint, format } = destination;
      const isCounted = endpoint.kind === 'tls' && format.startsWith('rfc5424');
      return (message) => {
        const bytes = syslogMessage(message, source, destination);
        return [isDatagram(endpoint) ? bytes : framed(bytes, isCounted)];
      };
    }
    case 'gelf': {
      const { endpoint, compression, level } = destination;
      // On a stream, a zero byte ends a message. So messages are not compressed, because compressed data may contain
      // zero bytes.
      if (endpoint.kind !== 'udp') return (message) => [gelfMessage(message, source), Buffer.alloc(1)];
      const compress = {
        gzip: gzipSync,
        zlib: deflateSync,
        none: (bytes: Buffer, _options: object) => bytes,
      }[compression];
      return (message) => {
        // GELF does not allow empty messages.
        if (message.text.length === 0) return [];
        return datagramsOf(compress(gelfMessage(message, source), { level }), randomBytes(gelfIdBytes)) ?? [];
      };
    }
    case 'journald':
      return (message) => [journalEntry(message, source)];
    case 'plugin':
      return (message) => [pluginEntry(message)];
    case 'fluentd':
      return (message) => [fluentdMessage(message, source, destination)];
  }
}
