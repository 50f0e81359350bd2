/** The manager's features: one directory and one module each. */
import { Module, type DynamicModule } from '@nestjs/common';
import { CoreModule } from './api/core.module.js';
import type { ApiDependencies } from './api/edge/providers.js';
import { NetworksModule } from './networks/networks.module.js';
import { NodesModule } from './nodes/nodes.module.js';
import { SecretsAndConfigsModule } from './secrets-and-configs/secrets-and-configs.module.js';
import { ServicesModule } from './services/services.module.js';
import { SwarmModule } from './swarm/swarm.module.js';
import { TasksModule } from './tasks/tasks.module.js';

@Module({
  imports: [NetworksModule, NodesModule, SecretsAndConfigsModule, ServicesModule, SwarmModule, TasksModule],
})
export class AppModule {
  static with(deps: ApiDependencies): DynamicModule {
    return { module: AppModule, imports: [CoreModule.with(deps)] };
  }
}
