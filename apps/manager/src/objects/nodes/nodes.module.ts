/** Docker's node routes, and the paged list. */
import { Module } from '@nestjs/common';
import { NodesController } from './nodes.controller.js';
import { NodeListController } from './node-list.controller.js';

@Module({ controllers: [NodesController, NodeListController] })
export class NodesModule {}
