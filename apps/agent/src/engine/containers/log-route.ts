/** `GET /containers/:id/logs`. */
import { parseTimestamp, queryFlag, type Route } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { existingContainer } from '../events/container-lookup.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { awaitFirstOutput } from './first-output.js';
import { drained, frameLines, linePrefix } from './log-frames.js';
import { keepsLog, logAttributes } from './request/log-attributes.js';

export function logRoute(deps: ContainerRouteDependencies): Route {
  const { runtime } = deps;
  return {
    method: 'GET',
    path: '/containers/:id/logs',
    async handler(request, response) {
      const { query } = request;
      const state = existingContainer(runtime, request.params['id']);
      const stdout = queryFlag(query, 'stdout');
      const stderr = queryFlag(query, 'stderr');
      if (!stdout && !stderr) {
        throw invalidArgument('Bad parameters: you must choose at least one stream');
      }
      if (!keepsLog(state.config)) {
        throw new EnxameError('not-implemented', 'configured logging driver does not support reading');
      }
      const sinceNano = parseTimestamp(query.get('since'), 'since');
      const untilNano = parseTimestamp(query.get('until'), 'until');
      const tail = tailOf(query.get('tail'));
      const follow = queryFlag(query, 'follow');
      if (!follow) await awaitFirstOutput(deps, state, request.signal);
      const batches = runtime.logs(state.config.id, {
        follow,
        // Not a Docker parameter. Managers set it when they follow the logs of tasks.
        awaitStart: queryFlag(query, 'awaitStart'),
        stdout,
        stderr,
        signal: request.signal,
        ...(tail === undefined ? {} : { tail }),
        ...(sinceNano === undefined ? {} : { sinceNano }),
        ...(untilNano === undefined ? {} : { untilNano }),
      });
      const kind = state.config.tty ? 'raw-stream' : 'multiplexed-stream';
      const output = response.stream(200, { 'Content-Type': `application/vnd.docker.${kind}` });
      const prefix = linePrefix({
        timestamps: queryFlag(query, 'timestamps'),
        details: queryFlag(query, 'details'),
        attributes: logAttributes(state.config),
      });
      // Clients that follow, or sort by time, expect one line per frame.
      const framing = { tty: state.config.tty, joined: !follow && prefix === undefined, prefix };
      for await (const lines of batches) {
        if (!output.write(frameLines(lines, framing))) await drained(output, request.signal);
        if (request.signal.aborted) break;
      }
      output.end();
    },
  };
}

function tailOf(text: string | null): number | undefined {
  if (text === null || text === '' || text === 'all') return undefined;
  const lines = Number(text);
  // Docker treats a negative or non-numeric value as "all".
  return Number.isInteger(lines) && lines >= 0 ? lines : undefined;
}
