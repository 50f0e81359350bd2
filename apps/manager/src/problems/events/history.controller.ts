import { invalidArgument, type ClusterStore } from '#libs/model';
import { Controller, Get, Inject, Param, Query } from '@nestjs/common';
import { clockToken, historyToken, storeToken } from '../../api/edge/providers.js';
import {
  Caller,
  Operation,
  Permission,
  requireInScope,
  seesOutput,
  type Access,
} from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { hourPattern } from './event-files.js';
import type { EventHistory } from './event-history.js';
import { isInStacks, type EventRecord } from './event-record.js';
import { EventFolder, type FoldedEvent } from './fold-events.js';
import { HistoryExchange } from './history-exchange.js';
import {
  EventHourDto,
  EventHoursDto,
  EventHoursQueryDto,
  EventListDto,
  EventQueryDto,
  type StoredEventDto,
} from './history.dto.js';

@Controller('enxame/v1/events')
export class HistoryController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(HistoryExchange) private readonly exchange: HistoryExchange,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List the events and problems of the last 30 days, with repeats folded',
    response: EventListDto,
  })
  async listEvents(@Caller() access: Access, @Query() query: EventQueryDto): Promise<EventListDto> {
    const { store, clock, history } = this;
    const view = store.view();
    const spec = query.service
      ? (view.serviceByName(query.service) ?? view.services.get(query.service))?.spec
      : undefined;
    if (spec) requireInScope(access, 'service', spec);
    const name = spec?.Name ?? query.service;
    const untilMs = parseTime('until', query.until);
    const sinceMs = parseTime('since', query.since) ?? (untilMs ?? clock.nowMs()) - 86_400_000;
    if (untilMs !== undefined && untilMs < sinceMs)
      throw invalidArgument('invalid range: until is before since');
    const isWanted = (record: EventRecord): boolean =>
      isInStacks(record, access.stacks) &&
      (!name || record.service === name || record.stack === name) &&
      (!query.problems || record.level !== 'info');

    const folder = new EventFolder(query.limit ?? 500);
    let truncated = false;
    for await (const records of history.read({ sinceMs, untilMs, containing: name })) {
      truncated = !records.filter(isWanted).every((record) => folder.add(record));
      if (truncated) break;
    }
    return { events: folder.events.map((event) => present(event, access)), truncated };
  }

  @Get('hours')
  @Permission('admin')
  @Operation({ summary: "List the hours in this manager's copy of the history", response: EventHoursDto })
  async listEventHours(@Query() { hasNews }: EventHoursQueryDto): Promise<EventHoursDto> {
    if (hasNews) this.exchange.fetchSoon();
    await this.history.flush();
    return { digests: await this.history.files.digests() };
  }

  @Get('hours/:hour')
  @Permission('admin')
  @Operation({ summary: 'Read one hour of the history as it is stored', response: EventHourDto })
  async getEventHour(@Param('hour') hour: string): Promise<EventHourDto> {
    if (!hourPattern.test(hour)) throw invalidArgument('invalid hour: use the form 2026-03-01T12');
    return { records: await this.history.files.read(hour) };
  }
}

function parseTime(name: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d{4}-\d\d-\d\d/.test(text) && !Number.isNaN(Date.parse(text))) return Date.parse(text);
  throw invalidArgument(`invalid ${name}: use a time such as 2026-03-01T03:00:00Z`);
}

function present({ latest, firstAtMs, count }: FoldedEvent, access: Access): StoredEventDto {
  const { id, atMs, kind, name, level, message, author, service, node } = latest;
  const [time, firstTime] = [new Date(atMs).toISOString(), new Date(firstAtMs).toISOString()];
  const details = seesOutput(access) ? latest.details : undefined;
  return { id, time, firstTime, count, kind, name, level, message, author, details, service, node };
}
