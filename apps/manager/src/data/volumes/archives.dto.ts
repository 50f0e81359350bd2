import { Field } from '../../api/routing/index.js';

export class ImportQueryDto {
  @Field('string', {
    optional: true,
    description:
      'The host name or ID of the node that gets the data. By default, the node that has the volume',
  })
  node?: string;
  @Field(['string'], { optional: true, description: 'Placement constraints for the node of a new volume' })
  constraint?: string[];
  @Field('string', { optional: true, description: 'The stack to name in the labels of the volume' })
  stack?: string;
  @Field('boolean', {
    optional: true,
    description: 'Required if the volume has files. They are kept under another name',
  })
  replace?: boolean;
}

export class ImportPlanDto {
  @Field('string', { description: 'The host name of the node that would get the data' }) node!: string;
  @Field('boolean', { description: 'Whether the import needs `replace`' }) hasFiles!: boolean;
  @Field(['string'], { description: 'The services that mount the volume' }) services!: string[];
  @Field('string', { optional: true, description: 'An operation that must end before the import starts' })
  waitsFor?: string;
}

export class ImportProgressDto {
  @Field('string', {
    values: ['working', 'done', 'failed'],
    description: 'The import has succeeded only if the last line says `done`',
  })
  state!: 'working' | 'done' | 'failed';
  @Field('string', { optional: true }) error?: string;
  @Field('string', { optional: true, description: 'The host name of the node that got the data' })
  node?: string;
  @Field('string', { optional: true, description: 'The name under which the earlier files are kept' })
  replacedVolume?: string;
}

export class ExportQueryDto {
  @Field('string', { optional: true, description: 'Required if several nodes have the volume' })
  node?: string;
}
