/** Syslog messages: RFC 3164, and RFC 5424 with seconds or microseconds. */
import type { SyslogFormat } from '#libs/docker-api';
import type { LogMessage, LogSource } from './log-message.js';

const severities = { stdout: 6, stderr: 3 } as const;
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

export interface SyslogOptions {
  facility: number;
  format: SyslogFormat;
}

export function syslogMessage(
  { stream, time, text }: LogMessage,
  { tag, hostname, containerId }: Pick<LogSource, 'tag' | 'hostname' | 'containerId'>,
  { facility, format }: SyslogOptions,
): Buffer {
  const priority = facility * 8 + severities[stream];
  // Docker puts its own PID in this field. We use the container's ID, which tells the writers apart.
  const id = containerId.slice(0, 12);
  const head = ((): string => {
    switch (format) {
      case 'rfc5424':
        return `<${priority}>1 ${time.slice(0, 19)}Z ${hostname} ${tag} ${id} ${tag} - `;
      case 'rfc5424micro':
        return `<${priority}>1 ${time.slice(0, 26)}Z ${hostname} ${tag} ${id} ${tag} - `;
      case 'rfc3164':
        return `<${priority}>${stampOf(time)} ${hostname} ${tag}[${id}]: `;
      case '':
        // The format for the local syslog daemon, which expects no hostname.
        return `<${priority}>${stampOf(time)} ${tag}[${id}]: `;
    }
  })();
  return Buffer.concat([Buffer.from(head), text]);
}

/**
 * Formats `Jan  2 15:04:05` in the machine's time zone. The format has no zone, so readers assume local time (RFC 3164,
 * 4.1.2).
 */
function stampOf(time: string): string {
  const date = new Date(`${time.slice(0, 19)}Z`);
  const day = String(date.getDate()).padStart(2, ' ');
  return `${months[date.getMonth()] ?? ''} ${day} ${date.toTimeString().slice(0, 8)}`;
}

/**
 * On a stream, a newline ends each message, except for RFC 5424 over TLS, which uses a length prefix (RFC 5425, 4.3).
 */
export function framed(message: Buffer, isCounted: boolean): Buffer {
  return isCounted
    ? Buffer.concat([Buffer.from(`${message.length} `), message])
    : Buffer.concat([message, Buffer.from('\n')]);
}
