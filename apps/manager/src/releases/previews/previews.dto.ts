import { previewAllowances, type PreviewAllowance } from '#libs/model';
import { ArrayMaxSize, Matches } from 'class-validator';
import { Field } from '../../api/routing/index.js';
import { previewStates, type Preview } from './preview-tables.js';

const optional = true;
const volumeKey = [
  /^[\w.-]{1,100}$/,
  { each: true, message: 'must be keys of volumes in a Compose file, such as db' },
] as const;

export class PreviewScrubDto {
  @Field('string') image!: string;
  @Field('string', { description: 'Runs with `sh -c`' }) command!: string;
  @Matches(...volumeKey)
  @Field(['string'], {
    description: 'The keys of the only volumes that are copied. Each is mounted in /volumes',
  })
  volumes!: string[];
}

export class PreviewPolicyDto {
  @Field('string', { description: "The domain of the previews' host names" }) domain!: string;
  @Field('string', { optional, description: 'The stack whose volumes are copied' }) dataFrom?: string;
  @Field('integer', { optional, min: 1, max: 100, description: 'The most previews at a time. Default: 5' })
  max?: number;
  @Field('integer', {
    optional,
    min: 2 ** 24,
    description: 'The highest memory limit of a task. Default: 1 GiB',
  })
  memoryBytes?: number;
  @Field(['string'], { optional, values: previewAllowances }) allows?: PreviewAllowance[];
  @Field('string', {
    optional,
    description: 'Who may visit, as in the label enxame.http.login. Replaces the password',
  })
  login?: string;
  @Field('boolean', {
    optional,
    description: 'Each preview must have a job with the label enxame.preview.scrub',
  })
  requiresScrub?: boolean;
  @Field(PreviewScrubDto, { optional, description: 'A scrub that the cluster runs on each copy' })
  scrub?: PreviewScrubDto;
}

export class PreviewRequestDto {
  @Field('boolean', { optional, description: 'The branch has a scrub, so the preview needs one from now on' })
  hasScrub?: boolean;
  @ArrayMaxSize(200)
  @Matches(...volumeKey)
  @Field(['string'], { description: 'The keys of the volumes that should get a copy' })
  volumes!: string[];
  @Field('integer', { optional, min: 1, max: 30 * 86_400, description: 'Default: three days' })
  expiresInSeconds?: number;
  @Field('string', { optional, description: 'Shown beside the author, such as anna@laptop. Not verified' })
  client?: string;
}

export class PreviewDto {
  @Field('string') project!: string;
  @Field('string') name!: string;
  @Field('string') stack!: string;
  @Field('string', {
    values: previewStates,
    description: '`filling`: it gets its data. `failed`: that has failed',
  })
  state!: Preview['state'];
  @Field('string', {
    optional,
    description: 'What the cluster is doing or waiting for, or why it has failed',
  })
  text?: string;
  @Field('boolean', { description: 'A node that is down holds the work up' }) awaitsNode!: boolean;
  @Field(['string']) urls!: string[];
  @Field('string', { optional, description: 'For the user `preview`. Only deployers and admins get it' })
  password?: string;
  @Field('string') author!: string;
  @Field('string') createdAt!: string;
  @Field('string') expiresAt!: string;
  @Field('string', { optional, description: 'When its data was prepared. Omitted until then' })
  copiedAt?: string;
  @Field(['string'], { description: 'The volumes that have got a copy, or will get one' }) copies!: string[];
  @Field('integer', { description: 'The size of the copies when they were made' }) sizeBytes!: number;
  @Field('string') domain!: string;
  @Field('string', { optional }) dataFrom?: string;
  @Field('integer') memoryBytes!: number;
  @Field('string', { optional, description: 'Who may visit after a login. The password is then unused' })
  login?: string;
  @Field(['string'], { values: previewAllowances }) allows!: PreviewAllowance[];
  @Field('boolean', { optional, description: 'The request has created it' }) isNew?: boolean;
}

export class PreviewProjectDto {
  @Field('string') project!: string;
  @Field('string') domain!: string;
  @Field('string', { optional }) dataFrom?: string;
  @Field('integer') max!: number;
}

export class PreviewListDto {
  @Field([PreviewDto]) items!: PreviewDto[];
  @Field([PreviewProjectDto], { description: 'The projects that may have previews' })
  projects!: PreviewProjectDto[];
}
