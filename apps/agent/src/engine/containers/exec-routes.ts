/** `docker exec`: routes that create, start, resize and inspect execs. */
import { multiplexFrame, validateBody, type Route } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { StartFailure, type ContainerState, type ExecSession } from '#libs/runtime';
import { existingContainer } from '../events/container-lookup.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { parseDetachKeys } from './detach-keys.js';
import type { ExecEntry } from './exec-table.js';
import { ExecCreateDto, ExecStartDto } from './exec.dto.js';
import { sizeOf } from './lifecycle-routes.js';
import { delayFirstOutput } from './delay-first-output.js';
import { bridge } from './stream-bridge.js';

export function execRoutes(deps: ContainerRouteDependencies): Route[] {
  const { runtime, execs } = deps;
  return [
    {
      method: 'POST',
      path: '/containers/:id/exec',
      async handler(request, response) {
        const raw = await request.json();
        const state = existingContainer(runtime, request.params['id']);
        const { config } = state;
        const body = validateBody(ExecCreateDto, raw ?? {});
        requireRunning(state, request.params['id']);
        const argv = body.Cmd ?? [];
        if (argv.length === 0) throw invalidArgument('No exec command specified');
        parseDetachKeys(body.DetachKeys ?? '');
        if (body.User) runtime.requireUser(config.id, body.User);
        const [rows, columns] = body.ConsoleSize ?? [0, 0];
        const entry = execs.add({
          containerId: config.id,
          config: {
            argv,
            env: body.Env ?? [],
            workdir: body.WorkingDir ?? '',
            user: body.User ?? '',
            tty: body.Tty ?? false,
            attachStdin: body.AttachStdin ?? false,
            privileged: body.Privileged ?? false,
            ...(body.Tty === true && rows > 0 && columns > 0 ? { size: { rows, columns } } : {}),
          },
          attachStdout: body.AttachStdout ?? false,
          attachStderr: body.AttachStderr ?? false,
          detachKeys: body.DetachKeys ?? '',
        });
        deps.notify({
          type: 'container',
          action: `exec_create: ${argv.join(' ')}`,
          id: config.id,
          attributes: { execID: entry.id },
        });
        response.json(201, { Id: entry.id });
      },
    },
    {
      method: 'POST',
      path: '/exec/:id/start',
      async handler(request, response) {
        const raw = await request.json();
        const entry = execs.get(request.params['id'] ?? '');
        const body = validateBody(ExecStartDto, raw ?? {});
        const { tty } = entry.config;
        // `Tty` in the create request decides how the exec runs. `Tty` in the start request decides how the client
        // reads the stream.
        const framed = body.Tty !== true;
        const [rows, columns] = body.ConsoleSize ?? [0, 0];
        const options = !framed && rows > 0 && columns > 0 ? { size: { rows, columns } } : {};
        // Check now, because the HTTP status cannot change once the response head has been sent.
        requireRunning(existingContainer(runtime, entry.containerId));
        const refusal = execs.claim(entry);
        if (body.Detach === true) {
          if (refusal !== undefined) throw new EnxameError('conflict', refusal);
          const session = await execs.start(entry, runtime, options);
          session.stdin.end();
          session.stdout.resume();
          session.stderr.resume();
          return response.empty(200);
        }
        // As in Docker, the response head is sent first, and later errors go into the stream. Compose relies on a 200
        // for a second start.
        const connection = response.hijack(
          framed ? 'application/vnd.docker.multiplexed-stream' : 'application/vnd.docker.raw-stream',
        );
        connection.on('error', () => connection.destroy());
        await delayFirstOutput(request);
        const started = refusal ?? (await startOrExplain(deps, entry, options));
        if (typeof started === 'string') {
          connection.end(framed ? multiplexFrame(2, Buffer.from(`${started}\n`)) : `${started}\r\n`);
          connection.resume();
          return;
        }
        const { stdin, stdout, stderr, exited: ended } = started;
        await bridge({
          connection,
          process: { stdin, stdout, stderr, ended },
          framed,
          detachable: tty,
          stdin: entry.config.attachStdin,
          stdout: entry.attachStdout || tty,
          stderr: entry.attachStderr,
          detachKeys: entry.detachKeys,
        }).then((outcome) => {
          if (outcome === 'left' && entry.phase === 'running')
            deps.notify({
              type: 'container',
              action: 'exec_detach',
              id: entry.containerId,
              attributes: { execID: entry.id },
            });
        });
      },
    },
    {
      method: 'POST',
      path: '/exec/:id/resize',
      async handler(request, response) {
        const size = sizeOf(request.query);
        const entry = execs.get(request.params['id'] ?? '');
        await (await execs.session(entry)).resize(size);
        response.empty(200);
      },
    },
    {
      method: 'GET',
      path: '/exec/:id/json',
      handler: async (request, response) =>
        response.json(200, presentExec(execs.get(request.params['id'] ?? ''))),
    },
  ];
}

function requireRunning({ config, phase, paused }: ContainerState, reference: string = config.id): void {
  if (paused)
    throw new EnxameError('conflict', `Container ${reference} is paused, unpause the container before exec`);
  if (phase !== 'running') throw new EnxameError('conflict', `container ${config.id} is not running`);
}

/**
 * Returns the error message if the program cannot be started. That is not an HTTP error: clients read the reason from
 * the stream, and get the exit code as usual.
 */
async function startOrExplain(
  { execs, runtime }: ContainerRouteDependencies,
  entry: ExecEntry,
  options: { size?: { rows: number; columns: number } },
): Promise<ExecSession | string> {
  try {
    return await execs.start(entry, runtime, options);
  } catch (error) {
    if (error instanceof StartFailure) return `exec failed: ${error.message}`;
    // The user or group does not exist in the container.
    if (error instanceof EnxameError) return error.message;
    throw error;
  }
}

function presentExec(entry: ExecEntry): Record<string, unknown> {
  const { config } = entry;
  const [entrypoint = '', ...args] = config.argv;
  return {
    ID: entry.id,
    Running: entry.phase === 'running',
    ExitCode: entry.exitCode ?? null,
    ProcessConfig: {
      tty: config.tty,
      entrypoint,
      arguments: args,
      privileged: config.privileged,
      user: config.user,
    },
    OpenStdin: config.attachStdin,
    OpenStderr: entry.attachStderr,
    OpenStdout: entry.attachStdout,
    CanRemove: entry.phase === 'exited',
    ContainerID: entry.containerId,
    DetachKeys: entry.detachKeys,
    Pid: entry.pid ?? 0,
  };
}
