/** A shell in a container, drawn by xterm.js. This file is its own chunk, loaded when the first shell is opened. */
import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';
import type { Channel, openChannel } from '../api/connection.js';
import type { api } from '../api/session.js';

export interface ShellOptions {
  element: HTMLElement;
  containerId: string;
  /** Passed in rather than imported, so that the bundler does not split the page's own code into shared chunks. */
  api: typeof api;
  openChannel: typeof openChannel;
  ended(message: string): void;
}

const command = ['sh', '-c', 'if command -v bash >/dev/null; then exec bash; else exec sh; fi'];

/**
 * xterm.js creates style elements when it opens, which the content security policy allows only with the page's nonce. It
 * has no option for one, and its `documentOverride` misses the scrollbar's styles.
 */
function withNonce(open: () => void): void {
  const nonce = document.querySelector('script')?.nonce;
  const create = document.createElement.bind(document);
  document.createElement = (tag: string) => Object.assign(create(tag), tag === 'style' && { nonce });
  try {
    open();
  } finally {
    Reflect.deleteProperty(document, 'createElement');
  }
}

/** Returns the function that closes the shell. */
export function openShell({ element, containerId, api, openChannel, ended }: ShellOptions): () => void {
  const { fontFamily, backgroundColor: background, color: foreground } = getComputedStyle(element);
  const terminal = new Terminal({
    fontFamily,
    fontSize: 13,
    lineHeight: 1.25,
    theme: { background, foreground },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  // The shell receives Tab, so Shift+Tab is left to the browser to let keyboard users leave the terminal.
  terminal.attachCustomKeyEventHandler(({ key, shiftKey }) => !(key === 'Tab' && shiftKey));
  withNonce(() => terminal.open(element));
  fit.fit();
  terminal.focus();
  const observer = new ResizeObserver(() => fit.fit());
  observer.observe(element);

  let channel: Channel | undefined;
  let isClosed = false;
  const start = async (): Promise<void> => {
    const settings = { Tty: true, ConsoleSize: [terminal.rows, terminal.cols] };
    const body = {
      ...settings,
      Cmd: command,
      Env: ['TERM=xterm-256color'],
      AttachStdin: true,
      AttachStdout: true,
      AttachStderr: true,
    };
    const { Id } = await api.json<{ Id: string }>('POST', `/containers/${containerId}/exec`, { body });
    if (isClosed) return;
    const end = async (): Promise<void> => {
      const { ExitCode } = await api.json<{ ExitCode: number | null }>('GET', `/exec/${Id}/json`);
      ended(
        ExitCode === null
          ? 'The connection to the shell was lost.'
          : `The shell exited with code ${ExitCode}.${ExitCode === 126 || ExitCode === 127 ? ' The image may have no "sh".' : ''}`,
      );
    };
    channel = openChannel(
      {
        type: 'stream',
        method: 'POST',
        path: `/exec/${Id}/start`,
        body: JSON.stringify(settings),
        upgrade: true,
      },
      {
        response: () => undefined,
        data: (chunk) => terminal.write(chunk),
        end: () => void end().catch(fail),
      },
    );
    terminal.onData((text) => {
      // Split a long paste, because the manager limits the size of a message.
      const data = new TextEncoder().encode(text);
      for (let at = 0; at < data.length; at += 65_536) channel?.write(data.subarray(at, at + 65_536));
    });
    // A resize fails only when the shell has ended, which is reported above.
    terminal.onResize(
      ({ rows, cols }) =>
        void api.text('POST', `/exec/${Id}/resize`, { query: { h: rows, w: cols } }).catch(() => undefined),
    );
  };
  const fail = (error: Error): void => ended(error.message);
  start().catch(fail);
  return () => {
    isClosed = true;
    observer.disconnect();
    channel?.close();
    terminal.dispose();
  };
}
