/** Makes the parts of the manager that start before NestJS (store, Raft, clock) injectable in every module. */
import { ExternalSigner } from '#libs/pki';
import { Module, type DynamicModule } from '@nestjs/common';
import {
  clockToken,
  configToken,
  idSourceToken,
  leadershipToken,
  randomToken,
  storeToken,
  type ApiDependencies,
} from './edge/providers.js';
import { SelfNode } from './edge/self-node.js';

@Module({})
export class CoreModule {
  static with(deps: ApiDependencies): DynamicModule {
    const providers = [
      { provide: storeToken, useValue: deps.store },
      { provide: configToken, useValue: deps.config },
      { provide: clockToken, useValue: deps.clock },
      { provide: idSourceToken, useValue: deps.newId },
      { provide: randomToken, useValue: deps.randomBytes },
      { provide: leadershipToken, useValue: deps.leadership },
      { provide: ExternalSigner, useValue: new ExternalSigner({ tls: () => deps.engines.tls() }) },
      SelfNode,
    ];
    return { module: CoreModule, global: true, providers, exports: providers };
  }
}
