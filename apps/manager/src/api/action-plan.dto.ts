import { Field } from './routing/index.js';

/** What a request would do, for a confirmation dialog. A plan's route fails with the error that the request would get. */
export class ActionPlanDto {
  @Field(['string'], { description: 'What would happen, as sentences' }) effects!: string[];
  @Field(['string']) warnings!: string[];
  @Field(['string'], {
    optional: true,
    description: 'For a node: the warnings about services that will not run',
  })
  outages?: string[];
  @Field(['string'], {
    optional: true,
    description: 'For a node: the warnings about volumes that stay behind',
  })
  volumesLeft?: string[];
}
