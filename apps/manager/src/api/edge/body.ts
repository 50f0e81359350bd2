/** From the bytes of a request to a checked document in Docker's own field names. */
import { readJson, refuseOtherTypes, validateBody } from '#libs/docker-api';
import { EnxameError } from '#libs/model';
import { Injectable, type PipeTransform } from '@nestjs/common';
import { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';

/** `@Body(bodyOf(ServiceSpecDto)) spec: ServiceSpec`: reads, checks, and drops what the class does not declare. */
export function bodyOf<T extends object>(Dto: new () => T): new () => PipeTransform {
  @Injectable()
  class BodyPipe implements PipeTransform {
    async transform(body: Readable | undefined): Promise<unknown> {
      if (body === undefined || body === null) {
        throw new EnxameError('invalid-argument', 'the request body is empty');
      }
      if (body instanceof IncomingMessage) refuseOtherTypes(body.headers);
      return documentOf(Dto, await readJson(body, undefined));
    }
  }
  return BodyPipe;
}

/** The same for a document inside a body. */
export function documentOf<T extends object>(Dto: new () => T, value: unknown): unknown {
  return plainOf(validateBody(Dto, value));
}

/** Plain data. Nulls that are left stand in maps of texts, such as labels, and are no text to Go. */
function plainOf(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(plainOf);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([, member]) => member !== undefined);
  return Object.fromEntries(entries.map(([name, member]) => [name, member === null ? '' : plainOf(member)]));
}
