/** Docker's service routes, and the paged list. */
import { Module } from '@nestjs/common';
import { ServiceWriter } from './service-writer.js';
import { ServicesController } from './services.controller.js';
import { ServiceListController } from './service-list.controller.js';

@Module({
  controllers: [ServicesController, ServiceListController],
  providers: [ServiceWriter],
  exports: [ServiceWriter],
})
export class ServicesModule {}
