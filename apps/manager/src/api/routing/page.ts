/**
 * Paged lists under `/enxame/v1/`. The cursor is an ID, so no item is repeated or skipped when objects are added or
 * removed between pages.
 */
import { inTimeSlices } from '#libs/concurrency';
import { labelsMatch } from '#libs/docker-api';
import { Field } from './field.js';

export const limitDefault = 100;

export class PageQueryDto {
  @Field('integer', {
    optional: true,
    min: 1,
    max: 1_000,
    description: `Page size. Default: ${limitDefault}`,
  })
  limit?: number;
  @Field('string', { optional: true, description: 'The `next` value from the previous page' }) after?: string;
}

export class PageDto {
  @Field('string', {
    optional: true,
    description: 'Pass this value as `after` to get the next page. Omitted on the last page',
  })
  next?: string;
}

export class StorePageDto extends PageDto {
  @Field('integer', {
    description:
      'The position in the change stream when this page was read. Pass it as `since` to /enxame/v1/changes',
  })
  position!: number;
}

export const labelFilter = 'Filter by label, as KEY or KEY=VALUE. If repeated, all labels must match';

export function hasLabels(wanted: string[] | undefined, labels: Record<string, string> | undefined): boolean {
  return wanted === undefined || labelsMatch(new Map([['label', wanted]]), 'label', labels);
}

/** True if the filter is absent or equals the value. */
export function isAny<T>(wanted: T | undefined, value: T | undefined): boolean {
  return wanted === undefined || wanted === value;
}

/** `rows` must be ordered by id. Scanning pauses for other requests, because a filter may pass over millions of tasks. */
export function pageOf<Row extends { id: string }, Item>(
  rows: Iterable<Row>,
  { limit = limitDefault, after }: PageQueryDto,
  options: { matches(row: Row): boolean; present(row: Row): Item; descending?: boolean },
): Promise<{ items: Item[]; next?: string }> {
  const isAfter = ({ id }: Row): boolean =>
    after === undefined || (options.descending ? id < after : id > after);
  function* scan(): Generator<void, { items: Item[]; next?: string }> {
    const items: Item[] = [];
    let last: string | undefined;
    for (const row of rows) {
      if (isAfter(row) && options.matches(row)) {
        if (items.length === limit) return { items, next: last };
        items.push(options.present(row));
        last = row.id;
      }
      yield;
    }
    return { items };
  }
  return inTimeSlices(scan());
}
