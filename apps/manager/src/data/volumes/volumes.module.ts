/** Volumes across nodes: listing, moving, importing and exporting them. `libs/orchestrator` records where they are and keeps tasks with them. */
import { Module } from '@nestjs/common';
import { ArchiveNodes } from './archive-nodes.js';
import { ArchivesController } from './archives.controller.js';
import { NodeVolumes } from './node-volumes.js';
import { RemovalsController } from './removals.controller.js';
import { RemovedVolumes } from './removed-volumes.js';
import { VolumeHomesService } from './volume-homes.service.js';
import { AbandonedLocks, VolumeLocks } from './volume-locks.js';
import { VolumeMover } from './volume-mover.js';
import { VolumesController } from './volumes.controller.js';
import { VolumesService } from './volumes.service.js';
import { WaitingMoves } from './waiting-moves.js';

@Module({
  controllers: [ArchivesController, RemovalsController, VolumesController],
  providers: [
    AbandonedLocks,
    ArchiveNodes,
    VolumeLocks,
    NodeVolumes,
    RemovedVolumes,
    VolumeHomesService,
    VolumeMover,
    VolumesService,
    WaitingMoves,
  ],
  exports: [VolumeHomesService, NodeVolumes, VolumeLocks],
})
export class VolumesModule {}
