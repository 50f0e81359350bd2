/** Runs short commands of the kernel's networking tools. */
import { spawn } from 'node:child_process';
import { EnxameError } from '#libs/model';

const commandTimeoutMs = 20_000;
/** Enough for the routing table of a large cluster. Error output has a much lower limit. */
const outputBytesMax = 64 * 1024 * 1024;
const errorTextLengthMax = 600;

export interface CommandResult {
  code: number;
  stdout: string;
  stderr: string;
}

/**
 * Runs a program to its end with `input` on its standard input. Rejects only if it cannot run or is killed, as it is
 * when it runs too long or prints too much.
 */
export function runCommand(program: string, args: readonly string[], input = ''): Promise<CommandResult> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, {
      stdio: ['pipe', 'pipe', 'pipe'],
      timeout: commandTimeoutMs,
      killSignal: 'SIGKILL',
    });
    const stdout: Buffer[] = [];
    const stderr: Buffer[] = [];
    let stdoutBytes = 0;
    child.stdout.on('data', (chunk: Buffer) => {
      stdoutBytes += chunk.length;
      if (stdoutBytes <= outputBytesMax) stdout.push(chunk);
      else child.kill('SIGKILL');
    });
    child.stderr.on('data', (chunk: Buffer) => {
      if (stderr.length < 64) stderr.push(chunk);
    });
    // If the tool exits early, its exit code is more informative than EPIPE.
    child.stdin.on('error', () => undefined);
    child.once('error', (cause) => {
      reject(new EnxameError('failed-precondition', `cannot run ${program}`, { cause }));
    });
    child.once('close', (code, signal) => {
      if (signal !== null) {
        reject(new EnxameError('deadline-exceeded', `${program} ${args.join(' ')} was killed by ${signal}`));
        return;
      }
      resolve({
        code: code ?? 1,
        stdout: Buffer.concat(stdout).toString(),
        stderr: Buffer.concat(stderr).toString().slice(0, errorTextLengthMax).trim(),
      });
    });
    child.stdin.end(input);
  });
}

/** Runs a program and returns its output. Throws if it fails. */
export async function mustRun(program: string, args: readonly string[], input = ''): Promise<string> {
  const result = await runCommand(program, args, input);
  if (result.code !== 0) {
    throw new EnxameError(
      'internal',
      `${program} ${args.join(' ')} failed: ${result.stderr || `exit code ${result.code}`}`,
    );
  }
  return result.stdout;
}

/** Runs every line, even if others fail, and returns the tool's error messages. */
export async function runBatch(program: 'ip' | 'bridge', lines: readonly string[]): Promise<string[]> {
  if (lines.length === 0) return [];
  const { code, stderr } = await runCommand(program, ['-force', '-batch', '-'], `${lines.join('\n')}\n`);
  return code === 0 ? [] : [`${program} -batch failed: ${stderr || `exit code ${code}`}`];
}

export interface RouteJson {
  type?: string;
  metric?: number;
  dst?: string;
  dev?: string;
  table?: string;
  gateway?: string;
}

/** Runs `ip` or `bridge` with JSON output. iproute2 prints empty objects for entries that a filter excluded. */
export async function listJson<T>(program: 'ip' | 'bridge', args: readonly string[]): Promise<T[]> {
  const text = await mustRun(program, ['-j', ...args]);
  try {
    return JSON.parse(text.trim() || '[]') as T[];
  } catch (cause) {
    throw new EnxameError('internal', `${program} ${args.join(' ')} printed invalid JSON`, { cause });
  }
}
