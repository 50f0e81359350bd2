import { historyRanges, type HistoryRange } from '#libs/telemetry';
import { Field } from '../../api/routing/index.js';
import { PageDto, PageQueryDto } from '../../api/routing/page.js';

export class StatsQueryDto extends PageQueryDto {
  @Field('string', {
    optional: true,
    values: ['nodes', 'services', 'tasks', 'cluster'],
    description:
      'The kind of object to list. Defaults to `services`. `cluster` returns one item with the traffic of all services',
  })
  of?: 'nodes' | 'services' | 'tasks' | 'cluster';
  @Field('string', {
    optional: true,
    description: 'Return only the node, service or task with this name or ID',
  })
  id?: string;
  @Field('string', {
    optional: true,
    description: 'The name or ID of a service. Listing tasks requires either `service` or `id`',
  })
  service?: string;
  @Field(['string'], { optional: true, description: 'Return only services and tasks in these stacks' })
  stack?: string[];
  @Field('string', {
    optional: true,
    values: Object.keys(historyRanges),
    description:
      'Include history for the last hour in 10-second steps, or for the last day in one-minute steps. Requires `id` or `of=cluster`',
  })
  history?: HistoryRange;
}

export class UsageDto {
  @Field('number', { description: 'The CPU use, where 1 is one fully used CPU' }) cpus!: number;
  @Field('integer') memoryBytes!: number;
  @Field('integer') receivedBytesPerSecond!: number;
  @Field('integer') sentBytesPerSecond!: number;
}

export class UsagePointDto extends UsageDto {
  @Field('string', { description: 'The start of the step, in ISO 8601 format' }) time!: string;
}

export class RatesDto {
  @Field('number') requestsPerSecond!: number;
  @Field('number', { description: 'The number of requests per second that got a 5xx status or no response' })
  errorsPerSecond!: number;
  @Field('number') openRequests!: number;
  @Field('number', {
    description:
      'The 95th percentile of the time until the response headers arrive, in milliseconds. 0 if there were no requests',
  })
  p95Ms!: number;
}

export class RatesPointDto extends RatesDto {
  @Field('string', { description: 'The start of the step, in ISO 8601 format' }) time!: string;
}

export class RatesWithHistoryDto extends RatesDto {
  @Field([RatesPointDto], {
    optional: true,
    description: 'Past values, oldest first. Steps without data are omitted',
  })
  history?: RatesPointDto[];
}

export class NamedRatesDto extends RatesWithHistoryDto {
  @Field('string', { description: "The route's name, or the revision's ID" }) name!: string;
}

export class TrafficDto extends RatesWithHistoryDto {
  @Field([NamedRatesDto], { description: 'The rates for each route with recent requests' })
  routes!: NamedRatesDto[];
  @Field([NamedRatesDto], {
    description:
      'The rates for each revision with recent requests. Failed attempts are counted even if a retry succeeded',
  })
  revisions!: NamedRatesDto[];
}

export class DiskPointDto {
  @Field('string', { description: 'The start of the step, in ISO 8601 format' }) time!: string;
  @Field('integer') bytes!: number;
  @Field('integer') freeBytes!: number;
}

export class StatsDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field(UsageDto, {
    optional: true,
    description: 'The current resource use. Omitted if no node has reported it recently',
  })
  current?: UsageDto;
  @Field([UsagePointDto], {
    optional: true,
    description: 'Past values, oldest first. Steps without data are omitted',
  })
  history?: UsagePointDto[];
  @Field([DiskPointDto], {
    optional: true,
    description: "Past values of a node's disk, oldest first",
  })
  diskHistory?: DiskPointDto[];
  @Field(TrafficDto, {
    optional: true,
    description:
      'The traffic through the gateway in the last 10 to 20 seconds. Omitted for a service that has had no requests',
  })
  traffic?: TrafficDto;
}

export class StatsPageDto extends PageDto {
  @Field([StatsDto]) items!: StatsDto[];
  @Field('string', { optional: true, description: 'Why the configured Redis is not storing history' })
  redisProblem?: string;
}
