/** Parses and validates request bodies that use Docker's field names. */
import { readJson, refuseOtherTypes, validateBody } from '#libs/docker-api';
import { invalidArgument } from '#libs/model';
import { Injectable, type PipeTransform } from '@nestjs/common';
import { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';

/**
 * Returns a pipe that reads and validates the body, and drops fields that the class does not declare. Usage:
 * `@Body(bodyOf(ServiceSpecDto)) spec: ServiceSpec`.
 */
export function bodyOf<T extends object>(Dto: new () => T): new () => PipeTransform {
  @Injectable()
  class BodyPipe implements PipeTransform {
    async transform(body: Readable | undefined): Promise<unknown> {
      if (body === undefined || body === null) {
        throw invalidArgument('the request body is empty');
      }
      if (body instanceof IncomingMessage) refuseOtherTypes(body.headers);
      return documentOf(Dto, await readJson(body, undefined));
    }
  }
  return BodyPipe;
}

/** Like `bodyOf`, for a document nested inside a body. */
export function documentOf<T extends object>(Dto: new () => T, value: unknown): unknown {
  return plainOf(validateBody(Dto, value));
}

/**
 * Converts a DTO to plain data. Any remaining null is in a string map, such as labels, where Go decodes it as an empty
 * string.
 */
function plainOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plainOf);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([, member]) => member !== undefined);
  return Object.fromEntries(entries.map(([name, member]) => [name, member === null ? '' : plainOf(member)]));
}
