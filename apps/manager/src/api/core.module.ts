/** Makes the parts of the manager that start before NestJS (store, Raft, clock) injectable in every module. */
import { undivided } from '#libs/model';
import { ExternalSigner } from '#libs/pki';
import { Module, type DynamicModule } from '@nestjs/common';
import {
  clockToken,
  configToken,
  enginesToken,
  faultsToken,
  historyToken,
  latenciesToken,
  leaseWaitToken,
  leavingToken,
  loopsToken,
  reportsToken,
  snapshotToken,
  statsToken,
  idSourceToken,
  leaderStoreToken,
  logToken,
  telemetryToken,
  leadershipToken,
  randomToken,
  storeToken,
  trafficToken,
  type ApiDependencies,
} from './edge/providers.js';
import { SelfNode } from './edge/self-node.js';
import { EngineClient } from './engine/engine-client.js';
import { EngineProxy } from './engine/engine-proxy.js';
import { LeaderClient } from './engine/leader-client.js';
import { ApiRouter } from './routing/api-router.js';
import { authoredStore } from '../timing/authorship.js';

@Module({})
export class CoreModule {
  static with(deps: ApiDependencies, router: ApiRouter): DynamicModule {
    const client = new EngineClient(deps.engines);
    const providers = [
      { provide: storeToken, useValue: authoredStore(deps.store) },
      { provide: configToken, useValue: deps.config },
      { provide: clockToken, useValue: deps.clock },
      { provide: idSourceToken, useValue: deps.newId },
      { provide: randomToken, useValue: deps.randomBytes },
      { provide: leadershipToken, useValue: deps.leadership },
      { provide: ExternalSigner, useValue: new ExternalSigner({ tls: () => deps.engines.tls() }) },
      { provide: leaderStoreToken, useValue: deps.leaderStore },
      { provide: telemetryToken, useValue: deps.telemetry },
      { provide: trafficToken, useValue: deps.traffic },
      { provide: logToken, useValue: deps.log },
      { provide: historyToken, useValue: deps.history },
      { provide: statsToken, useValue: deps.stats },
      { provide: reportsToken, useValue: deps.reports },
      { provide: enginesToken, useValue: deps.engines },
      { provide: faultsToken, useValue: deps.faults ?? undivided },
      { provide: latenciesToken, useValue: deps.latencies ?? {} },
      { provide: loopsToken, useValue: deps.loops },
      { provide: leavingToken, useValue: deps.isLeaving },
      { provide: leaseWaitToken, useValue: deps.leaseWait },
      { provide: snapshotToken, useValue: deps.snapshot },
      { provide: ApiRouter, useValue: router },
      { provide: EngineClient, useValue: client },
      { provide: EngineProxy, useValue: new EngineProxy(deps.store, client) },
      SelfNode,
      LeaderClient,
    ];
    return { module: CoreModule, global: true, providers, exports: providers };
  }
}
