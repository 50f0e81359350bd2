/** Previews of branches. Each is an ordinary stack, so this module only prepares its data and removes it. */
import { Module } from '@nestjs/common';
import { VolumesModule } from '../../data/volumes/volumes.module.js';
import { PreviewPoliciesController } from './policies.controller.js';
import { PreviewLoop } from './preview-loop.js';
import { PreviewsController } from './previews.controller.js';

@Module({
  imports: [VolumesModule],
  controllers: [PreviewPoliciesController, PreviewsController],
  providers: [PreviewLoop],
})
export class PreviewsModule {}
