import { historyRanges, type HistoryRange } from '#libs/telemetry';
import { Field } from '../api/routing/index.js';
import { PageDto, PageQueryDto } from '../api/routing/page.js';

export class StatsQueryDto extends PageQueryDto {
  @Field('string', {
    optional: true,
    values: ['nodes', 'services', 'tasks'],
    description: 'Default: services',
  })
  of?: 'nodes' | 'services' | 'tasks';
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
    description: 'Add the last hour in steps of 10 s, or the last day in steps of a minute. Needs `id`',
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

export class StatsDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field(UsageDto, { optional: true, description: 'Absent if no node has reported it lately' })
  current?: UsageDto;
  @Field([UsagePointDto], { optional: true, description: 'Oldest first. Steps without data are left out' })
  history?: UsagePointDto[];
}

export class StatsPageDto extends PageDto {
  @Field([StatsDto]) items!: StatsDto[];
  @Field('string', { optional: true, description: 'Why the configured Redis is not storing history' })
  redisProblem?: string;
}
