/** The root module. It imports one NestJS module for each of the manager's features. */
import { Module } from '@nestjs/common';
import { AlertsModule } from './problems/alerts/alerts.module.js';
import { AutoscalingModule } from './scheduling/autoscaling/autoscaling.module.js';
import { BackupModule } from './data/backup/backup.module.js';
import { CertificatesModule } from './traffic/certificates/certificates.module.js';
import { ChangesModule } from './api/changes/changes.module.js';
import { CommandsModule } from './inspection/commands/commands.module.js';
import { CronModule } from './scheduling/cron/cron.module.js';
import { DashboardModule } from './access/dashboard/dashboard.module.js';
import { DeploymentsModule } from './releases/deployments/deployments.module.js';
import { EventsModule } from './problems/events/events.module.js';
import { FeaturesModule } from './api/features/features.module.js';
import { GatewayModule } from './traffic/gateway/gateway.module.js';
import { HealthModule } from './problems/health/health.module.js';
import { LogsModule } from './inspection/logs/logs.module.js';
import { NetworksModule } from './objects/networks/networks.module.js';
import { NodesModule } from './objects/nodes/nodes.module.js';
import { OpenApiModule } from './api/openapi/openapi.module.js';
import { PlacementModule } from './scheduling/placement/placement.module.js';
import { RolloutsModule } from './releases/rollouts/rollouts.module.js';
import { SecretsAndConfigsModule } from './objects/secrets-and-configs/secrets-and-configs.module.js';
import { ServicesModule } from './objects/services/services.module.js';
import { StatsModule } from './inspection/stats/stats.module.js';
import { SwarmModule } from './objects/swarm/swarm.module.js';
import { TasksModule } from './objects/tasks/tasks.module.js';
import { TokensModule } from './access/tokens/tokens.module.js';
import { StandbysModule } from './data/standbys/standbys.module.js';
import { VolumeBackupsModule } from './data/volume-backups/volume-backups.module.js';
import { VolumesModule } from './data/volumes/volumes.module.js';
import { WhyModule } from './problems/why/why.module.js';
import { FailoverModule } from './traffic/failover/failover.module.js';
import { PreviewsModule } from './releases/previews/previews.module.js';
import { LoginsModule } from './access/logins/logins.module.js';

@Module({
  imports: [
    AlertsModule,
    AutoscalingModule,
    BackupModule,
    CertificatesModule,
    ChangesModule,
    CommandsModule,
    CronModule,
    DashboardModule,
    DeploymentsModule,
    EventsModule,
    FailoverModule,
    FeaturesModule,
    GatewayModule,
    HealthModule,
    LoginsModule,
    LogsModule,
    NetworksModule,
    NodesModule,
    OpenApiModule,
    PlacementModule,
    PreviewsModule,
    SecretsAndConfigsModule,
    ServicesModule,
    RolloutsModule,
    StatsModule,
    SwarmModule,
    TasksModule,
    TokensModule,
    StandbysModule,
    VolumeBackupsModule,
    VolumesModule,
    WhyModule,
  ],
})
export class AppModule {}
