/** One resumable stream of what changes in the cluster. */
import { Module } from '@nestjs/common';
import { ChangeHistory } from './change-history.js';
import { ChangesController } from './changes.controller.js';

@Module({ controllers: [ChangesController], providers: [ChangeHistory] })
export class ChangesModule {}
