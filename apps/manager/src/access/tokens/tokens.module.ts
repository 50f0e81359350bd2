/** API tokens: the HTTPS port that accepts them, what each role may do there, and the audit log. */
import { Module } from '@nestjs/common';
import { AuditLog } from './audit/audit-log.js';
import { AuditTrimmer } from './audit/audit-trimmer.js';
import { AuditController } from './audit/audit.controller.js';
import { Authenticator } from './https/authenticator.js';
import { HttpsListener } from './https/https-listener.js';
import { HttpsPortController } from './https/https-port.controller.js';
import { NodeRoutes } from './https/node-routes.js';
import { TokenGate } from './https/token-gate.js';
import { TokensController } from './tokens.controller.js';

@Module({
  controllers: [TokensController, AuditController, HttpsPortController],
  providers: [AuditLog, AuditTrimmer, Authenticator, HttpsListener, NodeRoutes, TokenGate],
  exports: [HttpsListener, TokenGate],
})
export class TokensModule {}
