/** Logins through OpenID Connect, for people, jobs and sites. Those to the API end in ordinary tokens. */
import { Module } from '@nestjs/common';
import { DashboardModule } from '../dashboard/dashboard.module.js';
import { TokensModule } from '../tokens/tokens.module.js';
import { JobLogins } from './job-logins.js';
import { LoginGate } from './login-gate.js';
import { LoginsController } from './logins.controller.js';
import { PersonLogins } from './person-logins.js';

@Module({
  imports: [DashboardModule, TokensModule],
  controllers: [LoginsController],
  providers: [JobLogins, LoginGate, PersonLogins],
})
export class LoginsModule {}
