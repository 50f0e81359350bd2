/** A resumable stream of the cluster's changes. */
import { Module } from '@nestjs/common';
import { ChangeHistory } from './change-history.js';
import { ChangesController } from './changes.controller.js';

@Module({ controllers: [ChangesController], providers: [ChangeHistory] })
export class ChangesModule {}
