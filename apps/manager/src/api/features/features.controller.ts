import { features, managersWithout, type ClusterStore } from '#libs/model';
import { Controller, Get, Inject } from '@nestjs/common';
import { storeToken } from '../edge/providers.js';
import { Field, Operation, Permission } from '../routing/index.js';

export class FeatureDto {
  @Field('string') name!: string;
  @Field('string', { description: 'The first version of Enxame that has the feature' }) since!: string;
  @Field('boolean', {
    description:
      'Whether the cluster state contains data from this feature. If true, managers cannot be downgraded below the version in `since`',
  })
  used!: boolean;
  @Field(['string'], { description: 'The managers that must be upgraded before the feature can store data' })
  managersBehind!: string[];
}

export class FeatureListDto {
  @Field([FeatureDto]) items!: FeatureDto[];
}

@Controller('enxame/v1/features')
export class FeaturesController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List the features that need a minimum Enxame version on every manager',
    response: FeatureListDto,
  })
  listFeatures(): FeatureListDto {
    const view = this.store.view();
    const used = view.cluster?.features ?? {};
    const items = Object.entries<string>({ ...features, ...used }).map(([name, since]) => ({
      name,
      since,
      used: Object.hasOwn(used, name),
      managersBehind: managersWithout(view, name).map(({ description }) => description.hostname),
    }));
    return { items };
  }
}
