/**
 * Lets a command run to its end when a reader such as `head` closes the pipe. Stopping could leave a change half made,
 * and the exit code would not reflect the outcome. Commands whose result is their output add their own listener and
 * stop.
 */
export function outliveClosedOutput(): void {
  let isLost = false;
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', ({ code, message }: NodeJS.ErrnoException) => {
      if (code === 'EPIPE' || isLost || stream === process.stderr) return;
      isLost = true;
      console.error(`enxame: cannot write the output: ${message}`);
    });
  process.on('exit', (code) => {
    if (isLost && code === 0) process.exitCode = 1;
  });
}
