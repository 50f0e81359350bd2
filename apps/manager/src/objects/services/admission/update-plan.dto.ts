import { ActionPlanDto } from '../../../api/action-plan.dto.js';
import { Field } from '../../../api/routing/index.js';
import { SpecDifferenceDto } from '../../../releases/rollouts/rollouts.dto.js';

export class UpdatePlanRequestDto {
  @Field('object', { description: 'The new spec, in the format of POST /services/{id}/update' })
  spec!: object;
}

export class UpdatePlanDto extends ActionPlanDto {
  @Field([SpecDifferenceDto]) differences!: SpecDifferenceDto[];
}
