/** Docker's service routes. */
import { Module } from '@nestjs/common';
import { ServiceWriter } from './service-writer.js';
import { ServicesController } from './services.controller.js';

@Module({ controllers: [ServicesController], providers: [ServiceWriter], exports: [ServiceWriter] })
export class ServicesModule {}
