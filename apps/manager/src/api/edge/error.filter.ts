/** Converts a controller's error to Docker's `{"message"}` response, with the HTTP status for its error code. */
import type { Log } from '#libs/log';
import { errorCodeHeader, isEnxameError, type ErrorCode } from '#libs/model';
import { Catch, HttpException, type ArgumentsHost, type ExceptionFilter } from '@nestjs/common';
import type { FastifyReply, FastifyRequest } from 'fastify';

@Catch()
export class ErrorFilter implements ExceptionFilter {
  readonly #log: Log;

  constructor(log: Log) {
    this.#log = log;
  }

  catch(error: unknown, host: ArgumentsHost): void {
    const http = host.switchToHttp();
    const request = http.getRequest<FastifyRequest>();
    const { status, code, message } = describe(error);
    const unexpected = !isEnxameError(error) && !(error instanceof HttpException);
    if (unexpected)
      this.#log('error', 'request failed', { request: `${request.method} ${request.url}`, error });
    void http.getResponse<FastifyReply>().status(status).header(errorCodeHeader, code).send({ message });
  }
}

function describe(error: unknown): { status: number; code: ErrorCode; message: string } {
  if (isEnxameError(error)) return { status: error.httpStatus, code: error.code, message: error.message };
  if (error instanceof HttpException) {
    const status = error.getStatus();
    if (status === 404) return { status, code: 'not-found', message: 'page not found' };
    return { status, code: status < 500 ? 'invalid-argument' : 'internal', message: error.message };
  }
  return { status: 500, code: 'internal', message: error instanceof Error ? error.message : String(error) };
}
