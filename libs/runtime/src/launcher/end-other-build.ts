/**
 * After an in-place upgrade, the node's launcher is from the previous build, which may not understand this build's
 * plans. Stopping it does not affect its containers, which have their own shims.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { EnxameError } from '#libs/model';
import { FrameConnection } from './connection.js';
import { frameTypes, PayloadReader, text, u32, type Frame } from './wire.js';

/** How long to wait before SIGKILL, for a launcher that is stuck on a hanging launch. */
const endMsMax = 1_000;
const killMsMax = 2_000;

/** Resolves once no launcher of another build is running, and at once if there is none. */
export async function endLauncherOfOtherBuild(socketPath: string, build: string): Promise<void> {
  let answer: (frame: Frame | undefined) => void = () => undefined;
  let gone: () => void = () => undefined;
  const answered = new Promise<Frame | undefined>((resolve) => (answer = resolve));
  const closed = new Promise<true>((resolve) => (gone = () => resolve(true)));
  const connection = await FrameConnection.open(socketPath, {
    frame: answer,
    closed: () => {
      answer(undefined);
      gone();
    },
  });
  if (connection === undefined) return;
  try {
    connection.send(frameTypes.hello, u32(0), text(build));
    // Wait without a time limit. After a timeout, the agent would use a slow launcher without knowing its build.
    const hello = await answered;
    if (hello === undefined) return;
    const payload = new PayloadReader(hello.payload);
    // Skip the request number.
    payload.u32();
    const running = readHello(payload);
    if (running.build === build) return;
    connection.send(frameTypes.shutdown, u32(1));
    if (await Promise.race([closed, delay(endMsMax, false, { ref: false })])) return;
    process.kill(running.pid, 'SIGKILL');
    if (await Promise.race([closed, delay(killMsMax, false, { ref: false })])) return;
    throw new EnxameError(
      'unavailable',
      `cannot stop the container launcher that another Enxame version started: process ${running.pid} is still running after SIGKILL`,
    );
  } finally {
    connection.close();
  }
}

/** Decodes the launcher's reply to HELLO. A reply without a build identifier counts as another build. */
export function readHello(payload: PayloadReader): { pid: number; build?: string } {
  // Skip the protocol version. It must never change, because an agent of another build may reject any other.
  payload.u32();
  const pid = payload.u32();
  return payload.isAtEnd ? { pid } : { pid, build: payload.text() };
}
