/** The dashboard on the HTTPS port: its files, login links, browser sessions and live connections. */
import { Module } from '@nestjs/common';
import { TokensModule } from '../tokens/tokens.module.js';
import { BrowserGate } from './browser-gate.js';
import { DashboardController } from './dashboard.controller.js';
import { LiveConnections } from './live-connections.js';
import { SessionSweeper } from './session-sweeper.js';
import { Sessions } from './sessions.js';

@Module({
  imports: [TokensModule],
  controllers: [DashboardController],
  providers: [BrowserGate, LiveConnections, Sessions, SessionSweeper],
  exports: [Sessions],
})
export class DashboardModule {}
