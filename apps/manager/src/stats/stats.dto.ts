import { historyRanges, type HistoryRange } from '#libs/telemetry';
import { Field } from '../api/routing/index.js';
import { PageDto, PageQueryDto } from '../api/routing/page.js';

export class StatsQueryDto extends PageQueryDto {
  @Field('string', {
    optional: true,
    values: ['nodes', 'services', 'tasks', 'cluster'],
    description: 'Default: services. `cluster` returns one item with the traffic of all services',
  })
  of?: 'nodes' | 'services' | 'tasks' | 'cluster';
  @Field('string', { optional: true, description: 'Only the node, service or task with this name or id' })
  id?: string;
  @Field('string', {
    optional: true,
    description: 'Name or id of a service. Listing tasks needs this or `id`',
  })
  service?: string;
  @Field(['string'], { optional: true, description: 'Only services and tasks of these stacks' })
  stack?: string[];
  @Field('string', {
    optional: true,
    values: Object.keys(historyRanges),
    description:
      'Add the last hour in steps of 10 s, or the last day in steps of a minute. Needs `id` or `of=cluster`',
  })
  history?: HistoryRange;
}

export class UsageDto {
  @Field('number', { description: '1 is one fully used CPU' }) cpus!: number;
  @Field('integer') memoryBytes!: number;
  @Field('integer') receivedBytesPerSecond!: number;
  @Field('integer') sentBytesPerSecond!: number;
}

export class UsagePointDto extends UsageDto {
  @Field('string', { description: 'Start of the step, in ISO 8601' }) time!: string;
}

export class RatesDto {
  @Field('number') requestsPerSecond!: number;
  @Field('number', { description: 'Requests that got a 5xx status or no response' }) errorsPerSecond!: number;
  @Field('number') openRequests!: number;
  @Field('number', {
    description: '95th percentile of the time until the response headers. 0 without requests',
  })
  p95Ms!: number;
}

export class RatesPointDto extends RatesDto {
  @Field('string', { description: 'Start of the step, in ISO 8601' }) time!: string;
}

export class RatesWithHistoryDto extends RatesDto {
  @Field([RatesPointDto], { optional: true, description: 'Oldest first. Steps without data are left out' })
  history?: RatesPointDto[];
}

export class NamedRatesDto extends RatesWithHistoryDto {
  @Field('string', { description: "The route's name, or the revision's id" }) name!: string;
}

export class TrafficDto extends RatesWithHistoryDto {
  @Field([NamedRatesDto], { description: 'Routes with recent requests' }) routes!: NamedRatesDto[];
  @Field([NamedRatesDto], {
    description: 'Revisions with recent requests. Failed tries count even if a retry succeeded',
  })
  revisions!: NamedRatesDto[];
}

export class StatsDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field(UsageDto, { optional: true, description: 'Absent if no node has reported it lately' })
  current?: UsageDto;
  @Field([UsagePointDto], { optional: true, description: 'Oldest first. Steps without data are left out' })
  history?: UsagePointDto[];
  @Field(TrafficDto, {
    optional: true,
    description:
      'Requests through the gateway in the last 10 to 20 s. Absent for a service that has had none',
  })
  traffic?: TrafficDto;
}

export class StatsPageDto extends PageDto {
  @Field([StatsDto]) items!: StatsDto[];
  @Field('string', { optional: true, description: 'Why the configured Redis is not storing history' })
  redisProblem?: string;
}
