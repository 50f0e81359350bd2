/** Docker's secret and config routes, and the versions of a stack's secrets and configs. */
import { Module } from '@nestjs/common';
import { OldVersionRemover } from './old-version-remover.js';
import { ConfigsController, SecretsController } from './payloads.controller.js';
import { SecretComparisonController } from './secret-comparison.controller.js';

@Module({
  controllers: [SecretsController, ConfigsController, SecretComparisonController],
  providers: [OldVersionRemover],
})
export class SecretsAndConfigsModule {}
