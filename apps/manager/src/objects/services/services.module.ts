/** Docker's service routes, the paged list and the dry run. */
import { Module } from '@nestjs/common';
import { DryRunController } from './admission/dry-run.controller.js';
import { ServiceWriter } from './service-writer.js';
import { ServicesController } from './services.controller.js';
import { ServiceListController } from './service-list.controller.js';

@Module({
  controllers: [ServicesController, ServiceListController, DryRunController],
  providers: [ServiceWriter],
  exports: [ServiceWriter],
})
export class ServicesModule {}
