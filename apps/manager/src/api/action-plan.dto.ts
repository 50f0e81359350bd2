import { Field } from './routing/index.js';

/** What a request would do, for a confirmation dialog. A plan's route fails with the error that the request would get. */
export class ActionPlanDto {
  @Field(['string'], { description: 'What would happen, as sentences' }) effects!: string[];
  @Field(['string']) warnings!: string[];
}
