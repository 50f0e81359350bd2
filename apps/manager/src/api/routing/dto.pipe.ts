/** Validates every `@Body()` and `@Query()` parameter whose type is a class with `@Field()` properties. */
import { readJson, refuseOtherTypes, validateBody } from '#libs/docker-api';
import type { ArgumentMetadata, PipeTransform } from '@nestjs/common';
import { IncomingMessage } from 'node:http';
import type { Readable } from 'node:stream';
import { fieldsOf, parseQuery } from './field.js';
import { invalidArgument } from '#libs/model';

export class DtoPipe implements PipeTransform {
  async transform(value: unknown, { type, metatype: Dto }: ArgumentMetadata): Promise<unknown> {
    if (Dto === undefined || fieldsOf(Dto).length === 0) return value;
    if (type === 'query') return parseQuery(Dto, new URLSearchParams(pairsOf(value)));
    if (type !== 'body') return value;
    if (value instanceof IncomingMessage) refuseOtherTypes(value.headers);
    const body = value === undefined || value === null ? {} : await readJson(value as Readable, undefined);
    const dto = validateBody(Dto, body ?? {}) as object;
    // Reject unknown fields, unlike Docker's API. A limit that is misspelled, or that only a newer manager knows, must
    // not be dropped silently.
    const unknown = Object.keys(body ?? {}).find(
      (name) => !fieldsOf(Dto).some((field) => field.name === name),
    );
    if (unknown !== undefined) throw invalidArgument(`unknown field ${unknown}`);
    return dto;
  }
}

function pairsOf(query: unknown): [string, string][] {
  return Object.entries(query as Record<string, string | string[]>).flatMap(([name, values]) =>
    [values].flat().map((text): [string, string] => [name, text]),
  );
}
