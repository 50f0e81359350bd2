/** Where tasks would go. `libs/scheduler` decides where they do go. */
import { Module } from '@nestjs/common';
import { FitController } from './fit.controller.js';

@Module({ controllers: [FitController] })
export class PlacementModule {}
